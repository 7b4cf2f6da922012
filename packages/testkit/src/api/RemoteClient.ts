/** Gives the testing calls the shape of the kit. The client of the calls rejects unknown and invalid options. */

import type { AdminApi, AdminOptions } from "@chronik-effect/admin/api/AdminApi.ts"
import { makePromised } from "@chronik-effect/admin/client/Promised.ts"
import { makeTestingClient, type TestingApi } from "@chronik-effect/admin/client/TestingClient.ts"
import { overHttp } from "@chronik-effect/admin/transport/Http.ts"
import type { FaultState, StoredRecord, TestingInput } from "@chronik-effect/core/admin/TestingRpcs.ts"
import { checkArgument, recordOf as objectOf } from "@chronik-effect/core/base/Arguments.ts"
import { WaitTimeoutError } from "../operations/Wait.ts"
import { withCallerStack } from "./Calls.ts"
import { noAction, timesOf } from "./FaultBuilder.ts"
import { outgoingRecords } from "./Produce.ts"
import type { Produce } from "./Records.ts"
import type { RemoteBroker, RemoteFault, RemoteFaultBuilder, RemoteFaults, RemoteRequest } from "./Remote.ts"
import { choicesOf, proposalOf } from "./Schemas.ts"
import { recordOf } from "./Topic.ts"
import { warn, warnOfUndefined } from "./Warnings.ts"

/** Gives errors the caller's stack, and a timeout the same error as in the broker's own process. */
const call = <Args extends ReadonlyArray<unknown>, A>(run: (...args: Args) => Promise<A>) =>
  withCallerStack((...args: Args) =>
    run(...args).catch((error: unknown) => {
      const hasTimedOut = error instanceof Error && "_tag" in error && error._tag === "TimedOut"
      throw hasTimedOut ? new WaitTimeoutError(error.message) : error
    })
  )

async function printWarnings(api: TestingApi): Promise<void> {
  try {
    for (const warning of (await api.testingStatus()).warnings ?? []) warn("connectBroker()", warning)
  } catch (error) {
    // A stopped broker has no status. It has printed the warnings in its own process.
    if (!(error instanceof Error && "_tag" in error && error._tag === "Failed")) throw error
  }
}

const ignore = (): void => {}

const SENDABLE = objectOf((value, name) =>
  typeof value === "function"
    ? `${name} cannot be sent to a broker in another process. Filter the result instead.`
    : undefined
)

/** Checks an argument before it is spread, which would silently drop a number, a function or a promise. */
function given<A>(argument: A, name = "options"): A {
  checkArgument("connectBroker()", name, argument ?? {}, SENDABLE)
  if (name === "filter") warnOfUndefined("connectBroker()", argument ?? {})
  return argument
}

const faultOf = (api: TestingApi, { id, description }: FaultState): RemoteFault => ({
  description,
  hits: call(async () => {
    const fault = (await api.faults()).find((one) => one.id === id)
    if (fault !== undefined) return fault.hits
    throw new Error(`The broker has forgotten the fault [${description}]. Read its hits before reset() or clear().`)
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
    await printWarnings(api)
  }),
  clear: call(() => api.clearFaults().then(() => unfinished.clear()))
})

const recordsOf = (records: ReadonlyArray<StoredRecord>) =>
  records.map(({ topic, partition, offset, timestamp, keyBytes, valueBytes, headerBytes, ...decoded }) =>
    recordOf(topic, partition, { offset, timestamp, key: keyBytes, value: valueBytes, headers: headerBytes }, decoded)
  )

const produceWith = (admin: AdminApi): Produce =>
  call(async (topic, given, options) => {
    const records = outgoingRecords(topic, given).map(({ key, value = null, headers = [], partition, timestamp }) => ({
      ...{ key, value, partition, createTimeMs: timestamp },
      headers: headers.map((header) => ({ name: header.key, value: header.value }))
    }))
    const choices = choicesOf(options)
    // Tests compare the whole result, which must not depend on where the broker runs.
    const placeOf = ({ partition, offset }: Record<"partition" | "offset", number>) => ({ partition, offset })
    if (choices === undefined) return (await admin.produce({ topic, records })).map(placeOf)
    return (await admin.produceWithSchema({ topic, records, keySchema: choices.key, valueSchema: choices.value })).map(
      placeOf
    )
  })

export async function connect(options: AdminOptions): Promise<RemoteBroker> {
  const api = makeTestingClient(overHttp(options))
  const adminClient = makePromised(overHttp(options))
  const { bootstrap } = await api.testingStatus()
  const unfinished = new Set<Error>()
  return {
    bootstrap,
    brokers: [bootstrap],
    adminClient,
    produce: produceWith(adminClient),
    registerSchema: call(async (...args) => adminClient.registerSchema(proposalOf(...args))),
    topic: (topic) => ({
      name: topic,
      records: call((which) => api.topicRecords({ ...given(which), topic }).then(recordsOf)),
      waitForRecords: call((count, which) => api.waitForRecords({ ...given(which), topic, count }).then(recordsOf))
    }),
    group: (group) => ({
      id: group,
      waitUntilReady: call((how) => api.waitUntilReady({ ...given(how), group })),
      waitUntilCaughtUp: call((how) => api.waitUntilCaughtUp({ ...given(how), group }).then(() => printWarnings(api))),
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
    save: call(() => api.save())
  }
}
