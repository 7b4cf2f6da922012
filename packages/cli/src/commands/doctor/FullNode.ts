/** A node with too many connections closes a new one without a response, so only its admin port can say why. */

import type { Condition } from "@chronik-effect/core/conditions/Conditions.ts"
import { isFullLimit } from "@chronik-effect/core/conditions/SettingConditions.ts"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../../args/Command.ts"
import { withAdmin } from "../../connect/WithAdmin.ts"
import { timeoutOf } from "../../connect/WithClient.ts"

const CAUSE = "A node also closes new connections if it has too many, or no file descriptors. Its log says so."
const ADVICE = `${CAUSE} To let this command check that, pass a node's admin port with --admin.`

/**
 * Returns the cluster's conditions if a node has too many connections, and otherwise none. The default admin port is
 * on this host, so it says nothing about a remote cluster.
 */
export async function conditionsIfFull(parsed: Parsed, isLocal: boolean): Promise<ReadonlyArray<Condition>> {
  let conditions: ReadonlyArray<Condition> = []
  if (!isLocal && !parsed.flags.has("admin") && !process.env.CHRONIK_ADMIN) warn(ADVICE)
  else {
    await withAdmin(
      parsed,
      async ({ admin }) => {
        conditions = ((await admin.cluster()).conditions ?? []) as ReadonlyArray<Condition>
      },
      { timeoutMs: timeoutOf(parsed), asks: "nobody" }
    ).catch((error: unknown) => {
      if (!(error instanceof CliFailure)) throw error
      warn(`${ADVICE} ${error.message}`)
    })
  }
  if (conditions.some(({ reason }) => isFullLimit(reason, "connections"))) return conditions
  if (conditions.some(({ code }) => code === "unchecked"))
    warn(`${CAUSE} To check that, this command needs the DescribeConfigs permission on the cluster.`)
  return []
}
