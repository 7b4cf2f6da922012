/**
 * Holds both brokers in the middle of a change, and compares what they show there. A comparison of settled states
 * would miss an internal step that shows through an API.
 */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Settings } from "../../../kafka/Launcher.ts"
import type { Findings } from "../Findings.ts"
import { Run } from "../Run.ts"
import { mixedGroup, slowMember, staticMember } from "./GroupStates.ts"
import { SESSION_MS } from "./Members.ts"
import { lockedRecords, openTransaction } from "./RecordStates.ts"
import { halfDoneReassignment, stoppedFollower, throttledReassignment } from "./ReplicaStates.ts"
import { type Brokers, Stage } from "./Stage.ts"

type State = (stage: Stage) => Promise<void>

const OF_ANY_SIZE: ReadonlyMap<string, State> = new Map([
  ["slow-member", slowMember],
  ["mixed-group", mixedGroup],
  ["static-member", staticMember],
  ["open-transaction", openTransaction],
  ["locked-records", lockedRecords]
])

/** The last state leaves a node down. */
const OF_A_CLUSTER: ReadonlyMap<string, State> = new Map([
  ...OF_ANY_SIZE,
  ["throttled-reassignment", throttledReassignment],
  ["half-done-reassignment", halfDoneReassignment],
  ["stopped-follower", stoppedFollower]
])

/** No session or lock expires while a state is held, also on a busy host. Small internal topics start faster. */
export const HOLDING: Settings = {
  "group.consumer.session.timeout.ms": String(SESSION_MS),
  "group.consumer.max.session.timeout.ms": String(SESSION_MS),
  "group.share.session.timeout.ms": String(SESSION_MS),
  "group.share.max.session.timeout.ms": String(SESSION_MS),
  "group.share.record.lock.duration.ms": String(SESSION_MS),
  "group.share.max.record.lock.duration.ms": String(SESSION_MS),
  "broker.session.timeout.ms": "9000",
  "offsets.topic.num.partitions": "3",
  "transaction.state.log.num.partitions": "3"
}

export const HOLDING_IN_KAFKA: Settings = {
  ...HOLDING,
  "share.coordinator.state.topic.num.partitions": "3",
  // A throttle takes effect only after the first fetch, which must not copy the whole log.
  "replica.fetch.max.bytes": "1024"
}

/** Returns the states that `only` names, separated by commas, or all that this number of nodes can have. */
export const statesFor = (nodes: number, only: string | undefined): ReadonlyMap<string, State> => {
  const all = nodes === 1 ? OF_ANY_SIZE : OF_A_CLUSTER
  const names = only?.split(",") ?? [...all.keys()]
  const unknown = names.find((name) => !all.has(name))
  if (unknown === undefined) return new Map([...all].filter(([name]) => names.includes(name)))
  throw new Error(`With --nodes ${nodes}, there is no state "${unknown}". Choose from ${[...all.keys()].join(", ")}.`)
}

export interface StatesOptions extends Brokers {
  readonly findings: Findings
  /** A tag that is included in every resource name. */
  readonly tag: string
  readonly say: (text: string) => void
}

export const runStates = async (states: ReadonlyMap<string, State>, options: StatesOptions): Promise<void> => {
  const { kafka, ours, findings, tag, say } = options
  const run = new Run(1, new Prng(1), kafka.side, ours.side, findings)
  await run.negotiateVersions()
  for (const [name, state] of states) {
    const [requests, unexplained, startedMs] = [findings.requests, findings.unexplained.size, performance.now()]
    findings.state = name
    await state(new Stage(run, options, `${tag}${name}`))
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(1)
    const kinds = findings.unexplained.size - unexplained
    say(`${name}: ${findings.requests - requests} requests in ${seconds} s, ${kinds} kinds of unexplained differences`)
  }
}
