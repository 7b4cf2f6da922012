import { connectAdmin } from "chronik-effect/admin/promises"

const admin = connectAdmin()
const signal = AbortSignal.timeout(500)
try {
  for await (const { value } of admin.records({ topic: "orders", follow: true, signal })) console.log(value)
} catch (error) {
  if (error !== signal.reason) throw error
  console.log("Stopped following")
}
