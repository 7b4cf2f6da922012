/** Gives the testing calls the shape of the kit. The client of the calls rejects unknown and invalid options. */

import type { AdminOptions } from "@chronik-effect/admin/api/AdminApi.ts"
import { makePromised } from "@chronik-effect/admin/client/Promised.ts"
import { makeTestingClient, type TestingApi } from "@chronik-effect/admin/client/TestingClient.ts"
import { overHttp } from "@chronik-effect/admin/transport/Http.ts"
import type { FaultState, TestingInput } from "@chronik-effect/core/admin/TestingRpcs.ts"
import { inCall } from "../harness/CallerSignal.ts"
import { Turns } from "../harness/Turns.ts"
import { noAction, timesOf } from "./FaultBuilder.ts"
import type { RemoteBroker, RemoteFault, RemoteFaultBuilder, RemoteFaults, RemoteRequest } from "./Remote.ts"
import { call, given, hasTag, withLimits } from "./RemoteCalls.ts"
import { remoteProduce, remoteTopic } from "./RemoteRecords.ts"
import { proposalOf } from "./Schemas.ts"
import { warn } from "./Warnings.ts"

async function printWarnings(api: TestingApi): Promise<void> {
  try {
    for (const warning of (await api.testingStatus()).warnings ?? []) warn("connectBroker()", warning)
  } catch (error) {
    // A stopped broker has no status. It has printed the warnings in its own process.
    if (!hasTag(error, "Failed")) throw error
  }
}

const ignore = (): void => {}

const faultOf = (api: TestingApi, { id, description }: FaultState): RemoteFault => ({
  description,
  hits: call(async () => {
    const fault = (await api.faults()).find((one) => one.id === id)
    // A fault that is no longer listed has ended, so removing it only returns its state.
    return (fault ?? (await api.removeFault({ id }))).hits
  }),
  waitForHits: call((count, options) => api.waitForHits({ id, count, ...given(options) }).then(ignore)),
  remove: call(() => api.removeFault({ id }).then(ignore))
})

function builderOf(api: TestingApi, rule: TestingInput<"AddFault">, onAction: () => void): RemoteFaultBuilder {
  const step = (change: Partial<typeof rule>): RemoteFaultBuilder => builderOf(api, { ...rule, ...change }, onAction)
  const add = async (action: Partial<typeof rule>): Promise<RemoteFault> => {
    onAction()
    return faultOf(api, await api.addFault({ ...rule, ...action }))
  }
  return {
    times: (count) => step({ times: timesOf(count) }),
    before: () => step({ after: false }),
    after: () => step({ after: true }),
    optional: () => step({ optional: true }),
    error: call((error) => add({ error })),
    delay: call((delay) => add({ delay })),
    hold: call(async () => {
      const gate = await add({ hold: true })
      return { ...gate, open: gate.remove }
    }),
    disconnect: call(() => add({ disconnect: true })),
    evict: call(() => add({ evict: true }))
  }
}

/** `unfinished` has an error for each chain that has no action yet. */
const faultsOf = (api: TestingApi, unfinished: Set<Error>): RemoteFaults => ({
  on: (selector, filter) => {
    const match = { ...given(filter, "filter"), api: selector }
    const error = noAction(match)
    unfinished.add(error)
    return builderOf(api, match, () => unfinished.delete(error))
  },
  fillDisk: call(async () => faultOf(api, await api.fillDisk())),
  disconnectAll: call(async () => (await api.disconnectAll()).connections),
  verify: call(async () => {
    const [error] = unfinished
    if (error !== undefined) throw error
    await api.verifyFaults()
  }),
  clear: call(() => api.clearFaults().then(() => unfinished.clear()))
})

export async function connect(options: AdminOptions): Promise<RemoteBroker> {
  const api = withLimits(makeTestingClient(overHttp(options)), String(options.address))
  const adminClient = makePromised(overHttp(options))
  const { bootstrap, waitTimeoutMs } = await api.testingStatus()
  const writes = new Turns()
  const unfinished = new Set<Error>()
  return {
    bootstrap,
    brokers: [bootstrap],
    adminClient,
    produce: remoteProduce(api, writes),
    registerSchema: call(async (...args) => adminClient.registerSchema(proposalOf(...args))),
    topic: (topic) => remoteTopic(api, topic, waitTimeoutMs),
    group: (group) => ({
      id: group,
      waitUntilReady: call((how) => api.waitUntilReady({ ...given(how), group })),
      waitUntilCaughtUp: call(async (how) => {
        const waitUntilCaughtUp = inCall(api.waitUntilCaughtUp)
        // The records of a `produce()` that the test has not awaited count too.
        await writes.take(async () => {})
        await waitUntilCaughtUp({ ...given(how), group })
        await printWarnings(api)
      }),
      redeliver: call(async (how) => {
        const redeliver = inCall(api.redeliver)
        await writes.take(async () => {})
        return [...(await redeliver({ ...given(how), group }))]
      }),
      waitForDeliveries: call((counts, how) => api.waitForDeliveries({ ...given(how), group, counts })),
      deliveries: call(() => api.groupDeliveries({ group })),
      lag: call(async () => (await api.groupLag({ group })).lag),
      evict: call(async (member) => [...(await api.evict({ group, member })).memberIds])
    }),
    faults: faultsOf(api, unfinished),
    // The contract admits names that a newer broker may have added.
    requests: call((filter = {}) => api.requests(given(filter, "filter")) as Promise<Array<RemoteRequest>>),
    waitForRequest: call(
      (filter, how) => api.waitForRequest({ ...given(filter, "filter"), ...given(how) }) as Promise<RemoteRequest>
    ),
    clock: { advance: call((by, how) => api.advanceClock({ ...given(how), by }).then(ignore)) },
    reset: call(() => api.reset().then(() => unfinished.clear())),
    restart: call((how = {}) => api.restart(how)),
    save: call((...args: ReadonlyArray<unknown>) => {
      if (typeof args[0] === "string")
        warn("save()", "A remote broker chooses the directory. Use the one in the result.")
      return api.save()
    })
  }
}
