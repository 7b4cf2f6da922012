import { connectAdmin } from "chronik-effect/admin/promises"

const admin = connectAdmin()
await admin.produce({ topic: "orders", records: [{ value: Uint8Array.of(0, 255), headers: { format: "binary" } }] })
for await (const { bytes } of admin.records({ topic: "orders", bytes: true })) console.log(bytes?.value)
