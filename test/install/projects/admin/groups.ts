import { connectAdmin } from "chronik-effect/admin/promises"

const admin = connectAdmin()
const moved = await admin.resetGroup({ group: "billing", to: "earliest", topics: [{ topic: "orders" }] })
for (const { partition, from, to } of moved) console.log(`partition ${partition}: ${from ?? "none"} -> ${to}`)
const { groups } = await admin.groups({ lag: true })
for (const { group, state, lag, isLagPartial } of groups) console.log(group, state, isLagPartial ? "unknown" : lag)
