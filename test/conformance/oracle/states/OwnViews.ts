/**
 * Checks that chronik-effect's commands and the console's data show the state that Kafka's responses show.
 *
 * The commands run against both brokers. The console's data comes from the admin API, which only chronik-effect has.
 */
import { isDeepStrictEqual } from "node:util"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { runCommandAt } from "../../../support/CommandProcess.ts"
import type { Side } from "../Wire.ts"
import type { Nodes, Stage } from "./Stage.ts"

interface TopicJson {
  readonly partitions: ReadonlyArray<{
    readonly leader: number
    readonly replicas: Nodes
    readonly isr: Nodes
    readonly endOffset: number | null
  }>
}

interface GroupJson {
  readonly type: string
  readonly state: string
  readonly members: ReadonlyArray<{ readonly instanceId: string | null; readonly assignment: ReadonlyArray<unknown> }>
  readonly positions: ReadonlyArray<{ readonly committed: number | null; readonly lag: number | null }>
}

interface StatusJson {
  readonly behind: ReadonlyArray<{ readonly topic: string }>
  readonly moves: ReadonlyArray<{ readonly topic: string; readonly partition: number; readonly removing: Nodes }> | null
}

const sortedTexts = (values: ReadonlyArray<unknown>): ReadonlyArray<string> =>
  values.map((value) => JSON.stringify(value)).sort()

/** Omits what each broker chooses for itself, such as ids, epochs and the order of sets. */
const topicOf = ({ partitions }: TopicJson) =>
  partitions.map(({ leader, replicas, isr, endOffset }) => ({ leader, replicas, isr: isr.toSorted(), endOffset }))

const progressOf = ({ type, state, positions }: Omit<GroupJson, "members">) => ({
  type,
  state,
  positions: positions.map(({ committed, lag }) => ({ committed, lag }))
})

const groupOf = (group: GroupJson) => ({
  ...progressOf(group),
  members: sortedTexts(group.members.map(({ instanceId, assignment }) => [instanceId, sortedTexts(assignment)]))
})

const movesOf = ({ moves }: Pick<StatusJson, "moves">) => moves && sortedTexts(moves)

const check = ({ run }: Stage, view: string, kafka: unknown, ours: unknown): void => {
  const place = `(${view})`
  const differences = isDeepStrictEqual(kafka, ours) ? [] : [{ path: place, place, kafka, ours, kafkaAround: [] }]
  run.findings.compared(run.seed, run.step, { ...MetadataApi, name: "Own view" }, 0, { view }, differences)
}

/** Runs a command against both brokers, compares the results, and returns the one from Kafka. */
const compareCommand = async <A>(stage: Stage, words: string, view: (json: A) => unknown): Promise<A> => {
  const runAt = async ({ host, ports }: Side): Promise<A> => {
    const { stdout, stderr } = await runCommandAt(`${host}:${ports[0]}`, [...words.split(" "), "--json"])
    if (stdout === "") throw new Error(`"${words}" failed at ${host}:${ports[0]}: ${stderr}`)
    return JSON.parse(stdout) as A
  }
  const [kafka, ours] = await Promise.all([runAt(stage.run.kafka), runAt(stage.run.ours)])
  check(stage, words, view(kafka), view(ours))
  return kafka
}

export const compareTopicViews = async (stage: Stage): Promise<void> => {
  const { name, brokers } = stage
  const topic = await compareCommand(stage, `topic describe ${name}`, topicOf)
  const status = await compareCommand<StatusJson>(stage, "cluster status", movesOf)
  if (brokers.ours.adminAddress === undefined) return
  const admin = connectAdmin({ address: brokers.ours.adminAddress })
  const partitions = (await admin.topic({ topic: name })).partitions.map((one) => ({ ...one, isr: one.inSync }))
  check(stage, "the console's topic", topicOf(topic), topicOf({ partitions }))
  check(stage, "the console's cluster", movesOf(status), movesOf(await admin.cluster()))
  // The factor is that of the target, whereas kafka-topics shows the one before the move.
  const factorOf = (partition: number): number =>
    topic.partitions[partition]!.replicas.length -
    (status.moves?.find((move) => move.topic === name && move.partition === partition)?.removing.length ?? 0)
  const underReplicated = status.behind.filter((one) => one.topic === name).length
  const listed = (await admin.topics({})).topics.find((one) => one.topic === name)
  const figures = [listed?.replicationFactor, listed?.underReplicated]
  check(
    stage,
    "the console's topics",
    [Math.max(...topic.partitions.map((_, at) => factorOf(at))), underReplicated],
    figures
  )
}

export const compareGroupViews = async (stage: Stage): Promise<void> => {
  const { name, brokers } = stage
  const group = await compareCommand(stage, `group describe ${name}`, groupOf)
  if (brokers.ours.adminAddress === undefined) return
  const admin = connectAdmin({ address: brokers.ours.adminAddress })
  const shown = await admin.group({ group: name })
  check(
    stage,
    "the console's group",
    [progressOf(group), sortedTexts(group.members.map(({ assignment }) => assignment.length))],
    [progressOf(shown), sortedTexts(shown.members.map(({ partitions }) => partitions))]
  )
}
