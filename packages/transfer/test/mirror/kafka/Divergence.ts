/** The source loses records that are already copied. The mirror must report that, and append nothing more. */
import assert from "node:assert/strict"
import { type Command, type Run, say } from "./Run.ts"

const TRUNCATED = ["regrown", "regrown-table", "shortened"]

/** Each record's value is one letter. */
const write = async ({ java }: Run, topics: ReadonlyArray<string>, letter: string, count: number): Promise<void> => {
  for (const topic of topics) assert.equal(await java(`source write ${topic} ${letter} ${count}`), "ok")
}

const reports = (run: Run, mirror: Command, topics: ReadonlyArray<string>): Promise<void> =>
  mirror.reported(`problems with ${topics}`, ({ problems }) =>
    topics.every((topic) => problems.some((problem) => reasonOf(run, topic).test(problem)))
  )

/** Without topic ids, a recreated topic looks like a truncated one. */
const reasonOf = ({ source }: Run, topic: string): RegExp =>
  new RegExp(`${topic}(?!-table).*(${topic === "replaced" && !source.isOldest ? "created it again" : "truncated"})`)

/** `truncates` needs a source that accepts writes with one of two replicas, as Apache Kafka does. */
export const divergence = async (run: Run, truncates: boolean): Promise<void> => {
  const { java, source } = run
  const truncated = truncates ? TRUNCATED : []
  const diverged = ["replaced", ...truncated]
  const all = ["intact", ...diverged]
  const flags = all.flatMap((topic) => ["--topic", topic])
  for (const topic of ["intact", "replaced"]) await java(`source create ${topic} 3,2,1`)
  for (const topic of truncated) {
    await java(
      `source create ${topic} 1,2 min.insync.replicas=1 unclean.leader.election.enable=${source.isOldest === true} cleanup.policy=${topic.endsWith("table") ? "compact" : "delete"}`
    )
  }
  await write(run, all, "a", 3)
  const first = run.mirror(...flags)
  if (truncates) await source.kill(2)
  await write(run, all, "b", 3)
  for (const topic of all) await java(`target await-end ${topic} 6`)

  // The mirror must not see the logs before they have grown past the copy.
  first.child.kill("SIGSTOP")
  if (truncates) {
    await source.kill(1)
    await source.restart(2)
    await java(`source elect-unclean ${truncated.join(" ")}`)
    await source.restart(1)
    await java("source await-replicas")
    await write(run, ["regrown", "regrown-table"], "c", 5)
    assert.equal(await java("source values regrown"), "aaaccccc")
  }
  await java("source delete replaced")
  await java("source create replaced 3,2,1")
  await write(run, ["replaced"], "c", 8)
  first.child.kill("SIGCONT")
  await reports(run, first, diverged)
  await write(run, [...diverged, "intact"], "d", 5)
  await java("target await-end intact 11")
  await reports(run, first, diverged)
  await first.kill()

  const second = run.mirror(...flags)
  await reports(run, second, diverged)
  await second.kill()
  for (const topic of diverged) {
    assert.match(await run.mirror("cutover", "--topic", topic).exits(1), reasonOf(run, topic))
    assert.match(await java(`target write ${topic} x 1`), /InvalidTopicException/)
    assert.equal(await java(`target values ${topic}`), "aaabbb")
  }
  await run.mirror("cutover", "--topic", "intact").exits(0)
  assert.equal(await java("target values intact"), "aaabbbddddd")
  say(`reported and not merged: ${diverged.join(", ")}`)
}
