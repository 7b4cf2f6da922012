/** Moves running clients to the target, while processes on both sides are killed. */

import assert from "node:assert/strict"
import { setTimeout as pause } from "node:timers/promises"
import { RESOURCE_TYPES } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { AlterConfigsApi } from "@chronik-effect/core/protocol/messages/33_AlterConfigs.ts"
import { Effect } from "effect"
import type { Settings } from "../../../../../test/kafka/Launcher.ts"
import type { Cluster } from "./Clusters.ts"
import { type Command, type Run, say } from "./Run.ts"

export interface MoveOptions {
  readonly random: Prng
  readonly partitions: number
  readonly rounds: number
  /** Whether `mirror` still runs during and after the cutover. */
  readonly keepsMirror: boolean
  /** The newest group protocol of the source. */
  readonly protocol: "classic" | "consumer"
}

/** Apache's current client has only IncrementalAlterConfigs, which Kafka 2.1 lacks. */
const replaceConfigs = async ({ bootstrap }: Cluster, topic: string, settings: Settings): Promise<void> => {
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value }))
  const resources = [{ resourceType: RESOURCE_TYPES.topic, resourceName: topic, configs }]
  const { responses } = await makeKafkaClient({ bootstrap }).pipe(
    Effect.flatMap((client) => client.at(toAny(), (at) => at.request(AlterConfigsApi, { resources }))),
    Effect.scoped,
    Effect.runPromise
  )
  assert.equal(responses[0]?.errorCode, 0)
}

const following = (mirror: Command): Promise<void> =>
  mirror.reported("a copy of every partition", ({ copiedBytes, unavailable }) => copiedBytes > 0 && unavailable === 0)

const problemsOf = ({ reports }: Command): Array<string> => [...new Set(reports.flatMap(({ problems }) => problems))]

/** Before the cutover, nothing in this scenario needs the operator, so every reported problem is false. */
const killMirror = async (mirror: Command): Promise<void> => {
  say("kill -9 of the mirror")
  await mirror.kill()
  assert.deepEqual(problemsOf(mirror), [])
}

/** A mirror rightly reports a cutover that was killed or is slow, but only until the topics are open. */
const killAfterCutover = async (mirror: Command): Promise<void> => {
  await mirror.kill()
  for (const problem of problemsOf(mirror)) assert.match(problem, /^Topic \S+ waits for a cutover/)
  assert.deepEqual(mirror.reports.at(-1)?.problems, [])
}

const killNode = async (run: Run, side: "source" | "target", node: number, delayMs: number): Promise<void> => {
  await pause(delayMs)
  say(`kill -9 of ${side} node ${node}`)
  await run[side].kill(node)
  await run.java(`${side} await-failover`)
  await run[side].restart(node)
}

/** Kills the next node of each side in each round, and returns the mirror that still runs. */
const followWithKills = async (run: Run, random: Prng, rounds: number): Promise<Command> => {
  let mirror = run.mirror()
  const restartMirror = async (delayMs: number): Promise<void> => {
    await pause(delayMs)
    await killMirror(mirror)
    mirror = run.mirror()
  }
  await following(mirror)
  await run.java("source change")
  await replaceConfigs(run.source, "trimmed", {})
  // The start offset must stand still when the clusters are compared.
  await replaceConfigs(run.source, "expiring", { "retention.ms": "-1", "segment.ms": "1000" })
  const first = { source: random.below(3), target: random.below(3) }
  const sides = ["source", "target"] as const
  for (let round = 0; round < rounds; round++) {
    await Promise.all([
      ...sides.map((side) => killNode(run, side, ((first[side] + round) % 3) + 1, random.below(3_000))),
      // One process has to outlive a whole failover.
      ...(round === 1 ? [] : [restartMirror(random.below(10_000))])
    ])
    for (const side of sides) await run.java(`${side} await-replicas`)
    await run.java("source trim")
    await following(mirror)
  }
  for (const side of sides) await run.java(`${side} await-compaction`)
  await run.java("target await-commits")
  say("both sides compact, and the group offsets follow")
  return mirror
}

const rejectedCutover = async ({ mirror, java }: Run, reason: RegExp): Promise<void> => {
  assert.match(await mirror("cutover").exits(1), reason)
  assert.equal(await java("target phases"), "mirror")
  assert.match(await java("target write events x 1"), /InvalidTopicException/)
}

/** Without topic ids, a copy that retention has overtaken keeps its records until the operator follows this advice. */
const deleteOvertaken = async ({ java, output }: Run): Promise<void> => {
  const advice = /deleted (\S+)-(\d+) beyond the end of its copy.*?delete those below offset (\d+)/g
  for (const [, topic, partition, offset] of output().matchAll(advice)) {
    say(`deleting the overtaken records of ${topic}-${partition}`)
    await java(`target delete-records ${topic} ${partition} ${offset}`)
  }
}

/** The last deletion can overtake the copy too, and its advice must come before the cutover that is compared. */
const followLastTrim = async (run: Run, running: Command | undefined): Promise<void> => {
  const mirror = running ?? run.mirror("--topic", "trimmed")
  await mirror.reported("a complete copy", ({ isCaughtUp }) => isCaughtUp)
  if (running === undefined) await mirror.kill()
}

/** The kills let the source overtake a copy only by chance. */
export const overtake = async (run: Run): Promise<void> => {
  const { java } = run
  const copyUpTo = async (end: number): Promise<void> => {
    const mirror = run.mirror("--topic", "overtaken")
    await mirror.reported("a complete copy", ({ isCaughtUp }) => isCaughtUp)
    await java(`target await-end overtaken ${end}`)
    await mirror.kill()
  }
  for (const step of ["create overtaken 1,2,3", "write overtaken a 3"]) await java(`source ${step}`)
  await copyUpTo(3)
  for (const step of ["write overtaken b 4", "delete-records overtaken 0 5"]) await java(`source ${step}`)
  await copyUpTo(7)
  assert.equal(await java("target values overtaken"), "aaabb")
  await deleteOvertaken(run)
  assert.doesNotMatch(await run.mirror("cutover", "--topic", "overtaken").exits(0), /beyond the end|leaders report/)
  assert.equal(await java("target values overtaken"), "bb")
}

export const move = async (
  run: Run,
  { random, partitions, rounds, protocol, keepsMirror }: MoveOptions
): Promise<void> => {
  const { java } = run
  // The mirror starts on logs that already have gaps.
  for (const step of [`prepare ${partitions}`, `start ${protocol}`, "await-commits", "trim", "await-compaction"]) {
    await java(`source ${step}`)
  }
  say("the clients run on the source")
  const mirror = await followWithKills(run, random, rounds)
  await rejectedCutover(run, /group/i)
  await java("source stop-consumers")
  await rejectedCutover(run, /producer|transaction/i)
  say("a cutover is rejected while consumers or producers run")
  if (!keepsMirror) await killMirror(mirror)
  await java("source trim")
  await java("source stop-producers")
  if (run.source.isOldest) await followLastTrim(run, keepsMirror ? mirror : undefined)
  assert.deepEqual(problemsOf(mirror), [])

  // Without this kill, the measured cutover has to do all the work.
  if (rounds > 0) {
    const killed = run.mirror("cutover", "--idle", "60")
    await java("target await-phase cutover")
    await pause(random.below(500))
    say("kill -9 of a cutover")
    await killed.kill()
    assert.doesNotMatch(await java("target phases"), /open/)
  }
  if (run.source.isOldest) await deleteOvertaken(run)
  const beganMs = performance.now()
  await run.mirror("cutover").exits(0)
  say(`the cutover took ${Math.round(performance.now() - beganMs)} ms`)
  assert.equal(await java("target phases"), "open")
  say(await java("target compare"))

  for (const step of [`start ${protocol}`, "await-commits", "await-compaction", "stop-producers"])
    await java(`target ${step}`)
  say(await java("target audit"))
  if (keepsMirror) await killAfterCutover(mirror)
}
