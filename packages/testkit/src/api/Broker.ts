/** A single test broker. */

import { boolean, type Check, checkArgument, fields, text } from "@chronik-effect/core/base/Arguments.ts"
import type { EmbeddedBroker } from "@chronik-effect/embedded/broker/EmbeddedBroker.ts"
import { valuesOf } from "@chronik-effect/embedded/broker/NodeValues.ts"
import { readOptions } from "@chronik-effect/embedded/broker/OptionReading.ts"
import { embeddedBrokerOf, explained } from "@chronik-effect/embedded/broker/Started.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import type { SettingNames } from "@chronik-effect/server/config/StartErrors.ts"
import { MEMORY_DIRECTORY } from "@chronik-effect/server/Layers.ts"
import { Harness } from "../harness/Harness.ts"
import { saveSnapshot, startFrom, takeSnapshot } from "../harness/Snapshot.ts"
import { TestNode } from "../harness/TestNode.ts"
import { kitCall, withCallerStack } from "./Calls.ts"
import { checkTicks } from "./FakeTicks.ts"
import type { Kit } from "./Kit.ts"
import { applyKitOptions } from "./KitOptions.ts"
import { makeKit } from "./KitParts.ts"
import { BROKER_CHECKS } from "./OptionChecks.ts"
import type { BrokerOptions } from "./Options.ts"
import { dataOf, type SavedState, type Snapshot, snapshotOf } from "./Snapshot.ts"

export interface StopOptions {
  /** Stops as `kill -9` does: requests in progress get no response, and nothing more is written. Default: false. */
  readonly crash?: boolean
}

/** The options in which a fork differs from its broker. */
export type ForkOptions = Omit<BrokerOptions, "from" | "dataDir" | "durability">

export interface Broker extends EmbeddedBroker, Kit {
  /** Stops the broker and starts it again, with the same ports and data. Clients that connect meanwhile wait. */
  readonly restart: (options?: StopOptions) => Promise<void>
  /** Stops the broker until `start`. It keeps its ports and data, and refuses connections. */
  readonly stop: (options?: StopOptions) => Promise<void>
  /** Starts a stopped broker again. Does nothing if the broker is running. */
  readonly start: () => Promise<void>
  /** Copies everything that the broker has acknowledged so far. The broker and its clients keep running. */
  readonly snapshot: () => Promise<Snapshot>
  /**
   * Starts an independent broker from a snapshot of this one, in memory and on its own port. It has the same records and
   * committed offsets, but no group members and no open transactions. Close it like any other broker.
   */
  readonly fork: (options?: ForkOptions) => Promise<Broker>
  /** Takes a snapshot and saves it as a data directory. This also works after the broker has stopped or failed. */
  readonly save: (directory: string) => Promise<SavedState>
}

/** Starts a broker. Rejects with an `Error` whose message says what is wrong and what to do. */
export const startBroker: (options?: BrokerOptions) => Promise<Broker> = withCallerStack(async (given = {}) => {
  const options = readOptions("startBroker()", given, BROKER_CHECKS)
  checkTicks("startBroker()")
  const values = valuesOf(options)
  const node = await startNode(values, options)
  const { harness, failed, callAdmin } = node
  return {
    ...embeddedBrokerOf({ ...(await node.start()), failed, callAdmin, close: () => harness.close() }),
    ...makeKit(harness),
    ...lifecycleOf(node),
    ...copiesOf(harness, options)
  }
})

/** Starts the only node of a new harness. Of `options`, it uses only those that are not among a node's settings. */
export async function startNode(
  values: NodeConfigValues,
  options: BrokerOptions,
  names?: SettingNames
): Promise<TestNode> {
  const harness = new Harness()
  applyKitOptions(harness, options)
  const node = new TestNode(harness, values)
  if (options.from !== undefined) startFrom(node, await dataOf(options.from))
  if (options.remoteControl === true) {
    if (values.admin === undefined) throw new TypeError("remoteControl needs an admin port. Add adminPort: 0.")
    node.adminPort.moreCalls = async () => (await import("./RemoteHandlers.ts")).serveTestingCalls(node)
  }
  await explained(harness.start(), values, names).catch((error: unknown) => {
    // The node knows only the path of its copy in memory.
    if (error instanceof Error && typeof options.from === "string") {
      error.message = error.message.split(MEMORY_DIRECTORY).join(options.from)
    }
    throw error
  })
  return node
}

const STOP_OPTIONS = fields({ crash: boolean })

function lifecycleOf(node: TestNode): Pick<Broker, "restart" | "stop" | "start"> {
  const { harness } = node
  const inTurn = async (step: () => Promise<unknown>): Promise<void> => {
    await explained(harness.inTurn(step), node.values)
  }
  return {
    restart: kitCall(harness, (options: StopOptions = {}) => {
      checkArgument("restart()", "options", options, STOP_OPTIONS)
      return inTurn(() => node.restart(options))
    }),
    stop: kitCall(harness, (options: StopOptions = {}) => {
      checkArgument("stop()", "options", options, STOP_OPTIONS)
      return inTurn(async () => {
        await (options.crash === true ? node.crash() : node.stop())
        await node.sockets.refuse()
      })
    }),
    start: kitCall(harness, () => inTurn(() => node.start()))
  }
}

const notInFork: Check = (_value, name) => `there is no option "${name}". A fork copies its broker's data into memory.`
const FORK_CHECKS = { ...BROKER_CHECKS, from: notInFork, dataDir: notInFork }

function copiesOf(harness: Harness, options: BrokerOptions): Pick<Broker, "snapshot" | "fork" | "save"> {
  const { dataDir: _, durability: __, topics: ___, apply: ____, ...inherited } = options
  const own = {
    port: 0,
    ...(options.adminPort !== undefined && { adminPort: 0 }),
    ...(options.config?.["schema.registry.port"] !== undefined && {
      config: { ...options.config, "schema.registry.port": 0 }
    })
  }
  return {
    snapshot: kitCall(harness, async () => snapshotOf(await takeSnapshot(harness))),
    fork: kitCall(harness, async (given: ForkOptions = {}) => {
      // An option that is set to undefined is not inherited.
      const cleared = Object.fromEntries(Object.keys(given ?? {}).map((name) => [name, undefined]))
      const changes = { ...cleared, ...readOptions("fork()", given, FORK_CHECKS) }
      return startBroker({ ...inherited, ...own, ...changes, from: snapshotOf(await takeSnapshot(harness)) })
    }),
    save: kitCall(harness, async (directory: string) => {
      checkArgument("save()", "directory", directory, text)
      return saveSnapshot(await takeSnapshot(harness), directory)
    })
  }
}
