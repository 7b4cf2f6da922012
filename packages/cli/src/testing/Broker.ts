/** A single test broker. */
import { Harness } from "@chronik-effect/server/testing/Harness.ts"
import { TestNode } from "@chronik-effect/server/testing/TestNode.ts"
import type { EmbeddedBroker } from "../embedding/EmbeddedBroker.ts"
import { valuesOf } from "../embedding/NodeValues.ts"
import { checkBrokerOptions } from "../embedding/OptionChecks.ts"
import { embeddedBrokerOf, explained } from "../embedding/Started.ts"
import type { Kit } from "./Kit.ts"
import { makeKit } from "./KitParts.ts"
import { BROKER_CHECKS } from "./OptionChecks.ts"
import type { BrokerOptions } from "./Options.ts"

export interface Broker extends EmbeddedBroker, Kit {
  readonly restart: (options?: { readonly crash?: boolean }) => Promise<void>
  readonly stop: (options?: { readonly crash?: boolean }) => Promise<void>
  readonly start: () => Promise<void>
  readonly reset: () => Promise<void>
}

/** Starts a broker. Rejects with an `Error` whose message says what is wrong and what to do. */
export async function startBroker(options: BrokerOptions = {}): Promise<Broker> {
  checkBrokerOptions("startBroker()", options, BROKER_CHECKS)
  const values = valuesOf(options)
  const harness = new Harness()
  const node = new TestNode(harness, values)
  await explained(harness.start(), values)
  const { failed, callAdmin } = node
  const embedded = embeddedBrokerOf({ ...(await node.start()), failed, callAdmin, close: () => harness.close() })
  return {
    ...embedded,
    ...makeKit(harness),
    restart: (how) => harness.inTurn(async () => void (await explained(node.restart(how), values))),
    stop: (how) => harness.inTurn(() => (how?.crash === true ? node.crash() : node.stop())),
    start: () => harness.inTurn(async () => void (await explained(node.start(), values))),
    reset: () => harness.reset()
  }
}
