import { connectAdmin } from "chronik-effect/admin/promises"

const admin = connectAdmin()
await admin.createAcls({
  acls: [{ principal: "User:alice", operation: "read", resourceType: "topic", resourceName: "orders" }]
})
await admin.setPassword({ user: "alice", password: crypto.randomUUID() })
for (const { principal, permission, operation } of await admin.acls()) console.log(principal, permission, operation)
