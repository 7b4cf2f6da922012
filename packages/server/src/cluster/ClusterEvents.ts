/**
 * Derives operator events from the metadata log: leader changes, and nodes that join, go down, recover or are removed.
 *
 * One failover command can move thousands of leaders, so a command with many leader changes is reported as one event
 * per new leader.
 */
import type { MetadataDelta } from "@chronik-effect/core/metadata/MetadataDelta.ts"
import type { BrokerImage, MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Effect, Layer } from "effect"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { type EventLog, Events } from "../observe/EventLog.ts"
import { announceProblems } from "./ProblemEvents.ts"

const INDIVIDUAL_EVENTS_MAX = 10

interface LeaderChange {
  readonly topic: string
  readonly partition: number
  readonly from: number
  readonly to: number
}

type Reporter = Pick<EventLog, "add">

const nodeName = (id: number): string => (id < 0 ? "none" : `node ${id}`)

const leaderChangesIn = ({ partitionsChanged }: MetadataDelta, before: MetadataImage): ReadonlyArray<LeaderChange> => {
  const changes: Array<LeaderChange> = []
  let was: TopicImage | undefined
  for (const { topic, partition } of partitionsChanged) {
    if (was?.topicId !== topic.topicId) was = before.topicById(topic.topicId)
    const from = was?.partitions[partition]?.leader
    const to = topic.partitions[partition]!.leader
    if (from !== undefined && from !== to) changes.push({ topic: topic.name, partition, from, to })
  }
  return changes
}

const reportLeaderChanges = (events: Reporter, changes: ReadonlyArray<LeaderChange>): void => {
  if (changes.length <= INDIVIDUAL_EVENTS_MAX) {
    for (const { topic, partition, from, to } of changes) {
      const text = `The leader of ${topic}-${partition} changed from ${nodeName(from)} to ${nodeName(to)}.`
      events.add("leader-changed", text, { topic, partition, subject: to })
    }
    return
  }
  for (const [to, led] of Map.groupBy(changes, (move) => move.to)) {
    events.add("leader-changed", `The leader of ${led.length} partitions changed to ${nodeName(to)}.`, { subject: to })
  }
}

const reportNodeChange = (events: Reporter, before: BrokerImage | undefined, now: BrokerImage): void => {
  const subject = now.nodeId
  if (before?.incarnation !== now.incarnation) {
    const where = before?.directoryId === now.directoryId ? "" : " on another data directory"
    const again = before === undefined ? "has joined" : `has restarted${where}`
    events.add("node-started", `Node ${subject} ${again}.`, { subject })
  } else if (before.fenced !== now.fenced) {
    if (now.fenced)
      events.add("node-lost", `Node ${subject} is down. Other nodes take over the partitions that it led.`, { subject })
    else events.add("node-back", `Node ${subject} is up again.`, { subject })
  }
}

/** Adds an event for each difference between `before` and `now`. */
const reportChanges = (events: Reporter, delta: MetadataDelta, before: MetadataImage, now: MetadataImage): void => {
  reportLeaderChanges(events, leaderChangesIn(delta, before))
  if (!delta.brokersChanged) return
  for (const broker of now.brokers.values()) reportNodeChange(events, before.brokers.get(broker.nodeId), broker)
  for (const { nodeId: subject } of before.brokers.values()) {
    if (!now.brokers.has(subject)) {
      events.add("node-removed", `Node ${subject} was removed from the cluster.`, { subject })
    }
  }
}

export const layerClusterEvents = Layer.effectDiscard(
  Effect.gen(function* () {
    const metadata = yield* MetadataStore
    const events = yield* Events
    yield* announceProblems
    let before = metadata.image()
    const unsubscribe = metadata.subscribe((delta, now) => {
      const add: Reporter["add"] = (kind, text, facts) => events.add(kind, text, { ...facts, change: now.offset })
      reportChanges({ add }, delta, before, now)
      before = now
    })
    yield* Effect.addFinalizer(() => Effect.sync(unsubscribe))
  })
)
