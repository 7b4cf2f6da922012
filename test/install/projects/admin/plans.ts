import { connectAdmin } from "chronik-effect/admin/promises"

const admin = connectAdmin()
const plan = await admin.plan({ call: "alterConfigs", kind: "topic", name: "orders", set: { "retention.ms": 30 } })
for (const { text } of plan.effects) console.log(text)
const doubts = [...plan.warnings, ...plan.unknowns]
for (const text of doubts) console.log(`Warning: ${text}`)
if (doubts.length === 0) await admin.applyPlan(plan)
