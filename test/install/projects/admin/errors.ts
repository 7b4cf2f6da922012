import { connectAdmin, isAdminError } from "chronik-effect/admin/promises"

const admin = connectAdmin()
try {
  await admin.createTopic({ topic: "orders" })
} catch (error) {
  if (!isAdminError(error, "InvalidInput") || error.code !== "TOPIC_ALREADY_EXISTS") throw error
  console.log(error.message)
  console.log(JSON.stringify(error.reason))
}
