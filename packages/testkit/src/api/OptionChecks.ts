/** One check for each option in `Options.ts`. */
import { boolean, type Checks } from "@chronik-effect/core/base/Arguments.ts"
import { EMBEDDED_CHECKS } from "@chronik-effect/embedded/broker/OptionChecks.ts"
import { KIT_CHECKS } from "./KitOptions.ts"
import type { BrokerOptions } from "./Options.ts"
import { snapshotOrDirectory } from "./Snapshot.ts"

export const BROKER_CHECKS: Checks<BrokerOptions> = {
  ...EMBEDDED_CHECKS,
  remoteControl: boolean,
  from: snapshotOrDirectory,
  ...KIT_CHECKS
}
