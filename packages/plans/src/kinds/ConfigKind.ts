/** The plan for changing the configs of a topic, a group or brokers. */

import * as ConfigAdmin from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { previewConfigs } from "@chronik-effect/client/admin/ConfigPreview.ts"
import { isChronik } from "@chronik-effect/client/admin/FeatureAdmin.ts"
import { lookUpGroup } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { storedOffsets } from "@chronik-effect/client/admin/GroupPositions.ts"
import { topicsWithClosedConfigs } from "@chronik-effect/client/admin/QuietCalls.ts"
import { listTopics } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ConfigSource } from "@chronik-effect/core/config/BrokerConfig.ts"
import { LOSS_CONFIGS, type Threat } from "@chronik-effect/core/config/DataLoss.ts"
import { GROUP_CONFIGS } from "@chronik-effect/core/config/GroupConfig.ts"
import { definitionOf } from "@chronik-effect/core/config/ListenerConfig.ts"
import { toConfigUnit } from "@chronik-effect/core/config/Quantity.ts"
import { durationInWords } from "@chronik-effect/core/config/RetentionChange.ts"
import { sizeFindings, withinSizeLimit } from "@chronik-effect/core/config/SizeLimits.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { quorumOf } from "@chronik-effect/core/replication/CommitQuorum.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import { resourceLabel } from "../engine/Checks.ts"
import { requireWhole } from "../engine/Lists.ts"
import { lookAtTopic } from "../engine/Logs.ts"
import {
  type Basis,
  type ChangeOf,
  counted,
  fingerprint,
  idFact,
  type Kind,
  type Look,
  noticesFrom,
  type PlanEffect,
  present,
  sumOf,
  warningsFrom
} from "../engine/Plan.ts"
import { lookAtReaders, type Reader, unreadWarnings } from "../engine/Readers.ts"
import {
  brokerTransition,
  type Edits,
  inheritedTransition,
  ownTransition,
  type Transition,
  unknownTransition,
  type Value
} from "./ConfigValues.ts"
import { CONFIG_SENTENCES, topicWarnings, valueWarnings } from "./ConfigWarnings.ts"
import { dependsOnIdle, lossEffect, onFollower, soonOf } from "./LossEffects.ts"
import { type Affected, type Loss, lookAtLosses, type Preview, threatIn } from "./Losses.ts"
import { lookAtReleases } from "./ReleasedRecords.ts"
import { isKeyed, roleWarnings } from "./TopicRoles.ts"

type Change = ChangeOf<"alterConfigs">

const HIDDEN = "[hidden]"
const MIN_IN_SYNC = "min.insync.replicas"
const OFFSET_RESET = "share.auto.offset.reset"
const TOPICS_PER_REQUEST = 200

interface Seen extends Transition {
  readonly edits: Edits
  readonly lowersSizes: boolean
  /** The topic itself, or the topics that inherit a changed value. */
  readonly topics: ReadonlyArray<Affected> | undefined
  /** False if topics that could not be seen may inherit it too. */
  readonly hasAllTopics: boolean
  readonly losses: ReadonlyArray<Loss>
  readonly readers: ReadonlyArray<Reader>
  readonly released: ReadonlyArray<PlanEffect>
}

function isSecret(name: string): boolean {
  const type = (TOPIC_CONFIGS.get(name) ?? definitionOf(name))?.type
  return type ? type === "password" : /password|passphrase|secret|jaas|credential|(token|key)$/i.test(name)
}

const setsOf = ({ set = {} }: Change): ReadonlyArray<{ readonly name: string; readonly value: string }> =>
  Object.entries(set).map(([name, value]) => ({ name, value: toConfigUnit(name, String(value)) }))

function alter(client: KafkaClient, change: Change, validateOnly: boolean): Effect.Effect<void, ClientError> {
  const sets = setsOf(change).map((one) => ({ _tag: "Set" as const, ...one }))
  const hidden = sets.find(({ name, value }) => value === HIDDEN && isSecret(name))
  if (hidden)
    return Effect.fail(
      clientError("unsupported", `A plan holds no secrets. Put the value of ${hidden.name} into its "change.set".`)
    )
  const resets = (change.reset ?? []).map((name) => ({ _tag: "Unset" as const, name }))
  return ConfigAdmin.alterConfigs(client, change, [...sets, ...resets], validateOnly)
}

const lookAtValues = Effect.fnUntraced(function* (
  client: KafkaClient,
  change: Change,
  edits: Edits,
  look: Look
): Effect.fn.Return<Transition> {
  // Every node picks the same broker, so that a plan does not look stale on another node.
  const ofBroker = Effect.flatMap(
    client.retry(() => client.metadata([])),
    ({ brokers }) =>
      ConfigAdmin.describeConfigs(client, {
        kind: "broker",
        name: String(Math.min(...brokers.map(({ nodeId }) => nodeId)))
      })
  )
  const isForAll = change.kind === "broker" && change.name === ""
  // For a topic or a group, the synonyms only say what a config is reset to.
  const omitsSynonyms = change.kind !== "broker" && !edits.values().some((text) => text === null)
  const described = yield* look(
    { _tag: "configs", kind: change.kind, name: change.name },
    isForAll ? ofBroker : ConfigAdmin.describeConfigs(client, change, { omitsDocumentation: true, omitsSynonyms })
  )
  if (described === undefined) return unknownTransition(edits)
  if (change.kind === "broker") return brokerTransition(described, isForAll, edits)
  const values = ownTransition(change.kind, described, edits, undefined)
  if ([...edits.keys()].every((name) => values.after(name).text !== undefined)) return values
  return ownTransition(change.kind, described, edits, yield* look({ _tag: "broker-defaults" }, ofBroker))
})

type Heirs = Pick<Seen, "topics" | "hasAllTopics">

/** Returns the topics whose effective configs change with those of a broker, or of all brokers. */
const heirsOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  node: string,
  broker: Transition,
  look: Look
): Effect.fn.Return<Heirs, ClientError> {
  const { before, after } = inheritedTransition(new Map(), broker)
  const changed = [...TOPIC_CONFIGS.keys()].filter(
    (name) =>
      before(name).text !== after(name).text || (name === "retention.ms" && before(name).isSet !== after(name).isSet)
  )
  if (changed.length === 0) return { topics: [], hasAllTopics: true }
  const configurationKeys = [...new Set([...changed, ...LOSS_CONFIGS])]
  const all = (yield* listTopics(client)).flatMap((topic) => {
    const partitions = topic.partitions.filter(({ replicaNodes }) => node === "" || replicaNodes.includes(Number(node)))
    return partitions.length > 0 ? { ...topic, partitions } : []
  })
  const heirs: Array<Affected> = []
  const isWhole = yield* look({ _tag: "inheriting-topics" }, Effect.as(requireWhole(client, "topics"), true))
  const denied = yield* topicsWithClosedConfigs(client)
  const closed = all.map(({ name }) => name ?? "").filter((name) => denied.has(name))
  const open = all.filter(({ name }) => !denied.has(name ?? ""))
  for (const batch of chunksOf(open, TOPICS_PER_REQUEST)) {
    yield* pace
    const resources = batch.map(({ name }) => ({
      resourceType: ConfigAdmin.RESOURCE_TYPES.topic,
      resourceName: name ?? "",
      configurationKeys
    }))
    const { results } = yield* client.at(toAny(), (connection) => connection.request(DescribeConfigsApi, { resources }))
    for (const { resourceName: topic, errorCode, configs } of results) {
      const own = new Map(
        configs.filter((one) => one.configSource === ConfigSource.TOPIC).map((one) => [one.name, one.value])
      )
      if (errorCode !== ErrorCode.NONE) closed.push(topic)
      else if (changed.some((name) => !own.has(name)))
        heirs.push({ topic, metadata: batch.find(({ name }) => name === topic), ...inheritedTransition(own, broker) })
    }
  }
  if (closed.length > 0)
    yield* look(
      { _tag: "topic-configs", topics: closed },
      Effect.fail({ message: "The broker did not describe them." })
    )
  return { topics: heirs, hasAllTopics: isWhole === true && closed.length === 0 }
})

/** A share group keeps its unfinished records by default only while it starts at the earliest offset. */
const releasesOf = Effect.fnUntraced(function* (client: KafkaClient, groupId: string, preview: Preview, look: Look) {
  const stored = Effect.flatMap(lookUpGroup(client, groupId), (group) =>
    group?.type === "share" ? storedOffsets(client, { groupId, isShare: true }) : Effect.succeed([])
  )
  const offsets = (yield* look({ _tag: "offsets", group: groupId }, stored)) ?? []
  yield* look({ _tag: "other-offsets", group: groupId }, requireWhole(client, "topics"))
  const releases = offsets.map(({ topic, partition, offset }) => ({ topic, partition, from: offset }))
  return yield* lookAtReleases(client, releases, look, preview)
})

function wordsOf(name: string, { text, isOwn }: Value): string {
  if (text === undefined) return "an unknown value"
  if (!text) return "no value"
  const isDuration = name.endsWith(".ms") && Number(text) > 0 && Number.isSafeInteger(Number(text))
  return `${isOwn ? "" : "the default "}${text}${isDuration ? ` (${durationInWords(Number(text))})` : ""}`
}

function valueEffect({ before, after }: Transition, change: Change, name: string): PlanEffect | undefined {
  // A node does not describe the configs that Kafka lacks until they are set.
  const definitions = change.kind === "topic" ? TOPIC_CONFIGS : change.kind === "group" ? GROUP_CONFIGS : undefined
  const fallback = definitions?.get(name)?.default || null
  const shown = (value: Value): Value => (value.text === null ? { ...value, text: fallback } : value)
  const [from, to] = [shown(before(name)), shown(after(name))]
  const about = { kind: "value", name, ...(change.kind !== "broker" && { [change.kind]: change.name }) }
  const text = `${name} of ${resourceLabel(change)} will change`
  if (from.text !== undefined && from.text === to.text && from.isOwn === to.isOwn) return undefined
  if (isSecret(name)) return { ...about, text: `${text}. Its value is secret.` }
  return {
    ...about,
    from: from.text,
    to: to.text,
    text: `${text} from ${wordsOf(name, from)} to ${wordsOf(name, to)}.`
  }
}

/** Returns what the change means for a topic without overrides, if it is a change of broker configs. */
const defaultsOf = (seen: Seen, { kind }: Change): Transition | undefined =>
  kind === "broker" ? inheritedTransition(new Map(), seen) : undefined

/** Leaves out the threat that depends on a topic's readers. */
function ownThreatIn(values: Transition): Threat | undefined {
  const threat = threatIn(values)
  return threat?.needsShareGroups ? undefined : threat
}

/** Returns the topics in which a change of one node's configs reaches a follower. */
const followedBy = ({ topics = [] }: Seen, { kind, name }: Change): ReadonlySet<string> =>
  new Set(
    kind === "broker" && name !== ""
      ? topics.flatMap(({ topic, metadata }) =>
          metadata?.partitions.some(({ leaderId }) => leaderId !== Number(name)) ? topic : []
        )
      : []
  )

/** A default is not aimed at an internal topic that loses nothing yet, and compaction is how some of them are kept. */
function harmsState(loss: Loss, { kind }: Change): boolean {
  const { topic, threat } = loss
  if (kind === "broker" && lossEffect(loss).count === 0) return false
  return threat.ms !== undefined || threat.bytes !== undefined || !isKeyed(topic)
}

function lossWarnings(seen: Seen, change: Change): ReadonlyArray<Finding> {
  const lost = [...seen.losses.map(lossEffect), ...seen.released].filter(({ count }) => count !== 0)
  const followed = followedBy(seen, change)
  const inexact = new Set([...followed, ...seen.losses.flatMap(({ topic, hasGaps }) => (hasGaps ? topic : []))])
  const isCounted = lost.every(({ topic, count }) => count !== undefined && !inexact.has(topic!))
  const defaults = defaultsOf(seen, change)
  const threat = defaults && ownThreatIn(defaults)
  const { after } = defaults ?? seen
  const isBlind = [...seen.edits.keys()].some((edit) => {
    const name = edit.replace(/^log\./, "")
    return LOSS_CONFIGS.includes(name) && (after(name).text === undefined || seen.before(edit).text === undefined)
  })
  return [
    ...warningsFrom(CONFIG_SENTENCES, [
      lost.length > 0 && {
        _tag: "records-deleted",
        topics: lost.map(({ topic }) => topic!),
        records: isCounted ? sumOf(lost, ({ count }) => count!) : null,
        soon: soonOf(lost),
        dependsOnIdle: dependsOnIdle(lost),
        isEstimate: lost.some(({ isBound }) => isBound)
      },
      isBlind && { _tag: "record-loss-unknown" }
    ]),
    // The topics that were seen have their own warning if they lose records.
    ...(seen.hasAllTopics ? noticesFrom : warningsFrom)(CONFIG_SENTENCES, [
      threat && { _tag: "default-deletes-records", deletes: threat.text }
    ]),
    ...seen.losses.filter((loss) => harmsState(loss, change)).flatMap(({ topic }) => roleWarnings(topic)),
    ...unreadWarnings(seen.readers, seen.losses[0]?.expired ?? [])
  ]
}

function replicaWarnings(topics: ReadonlyArray<Affected>): ReadonlyArray<Finding> {
  const shortOf = (neededOf: (replicas: number, wanted: number) => number): ReadonlyArray<Affected> =>
    topics.filter(({ before, after, metadata }) => {
      const wanted = after(MIN_IN_SYNC).text
      return (
        wanted !== before(MIN_IN_SYNC).text &&
        metadata?.partitions.some((one) => one.isrNodes.length < neededOf(one.replicaNodes.length, Number(wanted)))
      )
    })
  const failing = shortOf(quorumOf)
  const short = failing.length > 0 ? failing : shortOf((_, wanted) => wanted)
  return (failing.length > 0 ? warningsFrom : noticesFrom)(CONFIG_SENTENCES, [
    short.length > 0 && {
      _tag: "too-few-in-sync",
      topics: short.map(({ topic }) => topic),
      isCapped: failing.length === 0
    }
  ])
}

function basisOf(seen: Seen, change: Change): Basis {
  const { before, after, edits, topics } = seen
  const edited = [...edits.keys()].filter((name) => !isSecret(name))
  const isAboutLoss = edited.some((name) => LOSS_CONFIGS.includes(name.replace(/^log\./, "")))
  const fact = (what: string, name: string, value: Value) =>
    [`${what} of ${resourceLabel(change)}`, value.text === undefined ? undefined : wordsOf(name, value)] as const
  const related = isAboutLoss ? LOSS_CONFIGS : []
  const threats = topics?.flatMap((one) => ownThreatIn(one)?.text.concat(` in ${one.topic}`) ?? []).sort()
  return {
    ...(change.kind === "topic" && idFact(change.name, topics?.[0]?.metadata?.topicId)),
    ...Object.fromEntries([
      ...edited.map((name) => fact(name, name, before(name))),
      ...related.map((name) => fact(name, name, (defaultsOf(seen, change) ?? seen).before(name))),
      ...edited
        .filter((name) => edits.get(name) === null)
        .map((name) => fact(`the default for ${name}`, name, after(name)))
    ]),
    ...(change.kind === "broker" &&
      isAboutLoss && { "the list of topics that will lose records": topics && fingerprint(threats) })
  }
}

export const alterConfigs: Kind<Change, Seen> = {
  validate: (client, change) => alter(client, change, true),
  observe: Effect.fnUntraced(function* (client, change, look) {
    const { kind, name, reset = [] } = change
    const metadata = kind === "topic" ? yield* lookAtTopic(client, name, look) : undefined
    const sets = setsOf(change)
    const lowersSizes =
      sizeFindings(sets).length > 0 && (yield* look({ _tag: "size-limits" }, isChronik(client))) === true
    const edits = new Map<string, string | null>(reset.map((config) => [config, null]))
    for (const one of sets) edits.set(one.name, lowersSizes ? withinSizeLimit(one.name, one.value) : one.value)
    const values = yield* lookAtValues(client, change, edits, look)
    const own = kind === "topic" ? [{ topic: name, metadata, ...values }] : []
    const { topics, hasAllTopics = false }: Partial<Heirs> =
      kind === "broker"
        ? ((yield* look({ _tag: "inheriting-topics" }, heirsOf(client, name, values, look))) ?? {})
        : { topics: own, hasAllTopics: true }
    const preview: Preview = (logs) =>
      previewConfigs(client, change, new Map([...edits].filter(([config]) => !isSecret(config))), logs)
    const losses = yield* lookAtLosses({ client, preview, look }, topics ?? [])
    const expires = kind === "topic" && losses[0]?.expired?.some(({ start, end }) => start < end)
    return {
      ...values,
      edits,
      lowersSizes,
      topics,
      hasAllTopics,
      losses,
      released:
        kind === "group" && values.before(OFFSET_RESET).text !== values.after(OFFSET_RESET).text
          ? yield* releasesOf(client, name, preview, look)
          : [],
      readers: expires ? yield* lookAtReaders(client, name, look) : []
    }
  }),
  decide: (seen, change) => {
    const { edits, topics = [], losses } = seen
    const names = [...edits.keys()]
    const sets = setsOf(change)
    const withSet = (textOf: (name: string) => string): Change => ({
      ...change,
      set: Object.fromEntries(sets.map(({ name }) => [name, textOf(name)]))
    })
    const followed = followedBy(seen, change)
    const heirs = change.kind === "broker" ? topics.map(({ topic }) => topic) : []
    const values = present(names.map((name) => valueEffect(seen, change, name)))
    return {
      change: withSet((name) => edits.get(name)!),
      shown: withSet((name) => (isSecret(name) ? HIDDEN : edits.get(name)!)),
      effects: present([
        ...values,
        heirs.length > 0 && {
          kind: "value",
          count: heirs.length,
          text: `${counted(heirs.length, "topic")} will inherit the change: ${heirs.join(", ")}.`
        },
        ...losses.map(lossEffect).map((one) => (followed.has(one.topic!) ? onFollower(one, change.name) : one)),
        ...seen.released
      ]),
      warnings: [
        ...names.flatMap((name) => valueWarnings(name, change.set?.[name]?.toString().trim(), seen)),
        ...lossWarnings(seen, change),
        ...(change.kind === "topic" ? topicWarnings(change.name, seen) : []),
        ...(seen.lowersSizes ? sizeFindings(sets) : []),
        ...replicaWarnings(topics)
      ],
      // A share group that no longer keeps its records has no other sign of a loss that could not be counted.
      deletes: change.kind === "group" && seen.before(OFFSET_RESET).text === "earliest" && edits.has(OFFSET_RESET),
      basis: basisOf(seen, change)
    }
  },
  perform: (client, change) => alter(client, change, false)
}
