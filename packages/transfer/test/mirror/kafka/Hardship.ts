/** The source throttles the mirror, and then one of its brokers freezes. */
import assert from "node:assert/strict"
import { type Run, say } from "./Run.ts"

/** The replicas of each topic. */
const TOPICS = { throttled: "2", elsewhere: "3", "failing-over": "1,2,3", frozen: "1" }
const VALUE = "x".repeat(20_000)

export const hardship = async (run: Run): Promise<void> => {
  const { java, source } = run
  const write = async (topic: string, value: string, count: number): Promise<void> =>
    assert.equal(await java(`source write ${topic} ${value} ${count}`), "ok")
  const names = Object.keys(TOPICS)
  const flags = names.flatMap((topic) => ["--topic", topic])
  for (const [topic, replicas] of Object.entries(TOPICS))
    await java(`source create ${topic} ${replicas} min.insync.replicas=1`)
  if (!source.isOldest) await java("source quota 100000")
  await write("throttled", VALUE, 60)
  const mirror = run.mirror(...flags, "--skip", "quotas")
  await mirror.reported("a throttled copy", ({ isCaughtUp }) => isCaughtUp)
  assert.deepEqual(
    mirror.reports.flatMap(({ problems }) => problems),
    []
  )
  if (!source.isOldest) {
    assert.match(mirror.output, /The source throttles the mirror.*consumer_byte_rate/)
    await java("source quota 1000000000")
    say("a quota is obeyed and reported")
  }

  source.signal(1, "SIGSTOP")
  await mirror.reported("an unknown lag", ({ isLagKnown, isCaughtUp }) => !isLagKnown && !isCaughtUp)
  for (const topic of ["elsewhere", "failing-over"]) {
    await write(topic, "a", 3)
    await java(`target await-end ${topic} 3`)
    // This also awaits the failover, without which the next producer would wait for the paused broker.
    await mirror.reported(
      "one unavailable partition",
      ({ unavailable, unverified }) => unavailable === 1 && unverified === 0
    )
  }
  await run.mirror("cutover", "--topic", "elsewhere").exits(0)
  say("the other partitions follow and move while a broker is paused")

  source.signal(1, "SIGCONT")
  await java("source await-replicas")
  await write("frozen", "b", 3)
  await mirror.reported("a complete copy", ({ isCaughtUp }) => isCaughtUp)
  await run.mirror("cutover", ...flags).exits(0)
  await mirror.kill()
  for (const topic of names) assert.equal(await java(`target values ${topic}`), await java(`source values ${topic}`))
}
