/** `cluster accept-clock`: ends a running node's doubt about its clock. */

import { keptText } from "@chronik-effect/core/conditions/ClockConditions.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { withAdmin } from "../../connect/WithAdmin.ts"
import { addExecute } from "../../render/dryRun.ts"

/** The size that a node reports includes the records that a hold would keep anyway. */
const HELD = "Records that a topic holds as unfinished work still stay."

const offsetsText = (count: number | undefined): string => {
  if (count === undefined) return ", as well as any committed offsets that would have expired"
  return count === 0 ? "" : `, as well as ${plural(count, "committed offset")}`
}

export const acceptClock = (parsed: Parsed): Promise<number> =>
  withAdmin(
    parsed,
    async ({ admin }) => {
      const result = await admin.acceptClock({ dryRun: !isSet(parsed, "execute") })
      if (isSet(parsed, "json")) return print(JSON.stringify(result))
      const { node, nowMs, wasInDoubt, changed } = result
      const time = new Date(nowMs).toISOString()
      if (!wasInDoubt) return print(`Node ${node} does not doubt its clock, which shows ${time}. Nothing was changed.`)
      const kept = `${keptText(result)}${offsetsText(result.offsets)}`
      if (changed) return print(`Node ${node} has accepted the time ${time}, and no longer keeps ${kept}. ${HELD}`)
      print(`The clock of node ${node} shows ${time}. The node doubts it, and keeps ${kept}.`)
      warn(`Accepting the time deletes that data, and the tombstones that have expired. ${HELD}`)
      print(`Nothing was changed. If the time is right, ${addExecute(parsed).toLowerCase()}.`)
    },
    { asks: "named-node" }
  )
