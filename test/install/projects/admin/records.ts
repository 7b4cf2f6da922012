import { connectAdmin } from "chronik-effect/admin/promises"

const admin = connectAdmin()
await admin.produce({ topic: "orders", records: [{ key: "4711", value: "paid" }] })
// With `follow: true`, the loop keeps waiting for new records.
for await (const { partition, offset, value } of admin.records({ topic: "orders", search: "paid" })) {
  console.log(`${partition}:${offset} ${value}`)
}
