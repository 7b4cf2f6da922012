import { addPartitions, deleteRecords, deleteTopic, topicConfigs } from "@chronik-effect/client/Admin.ts"
import { Effect, Fiber } from "effect"
import { afterEach, beforeEach, expect, it } from "vitest"
import { type Activity, idleMsLeft, withTotal } from "../../packages/cli/src/mirror/Activity.ts"
import { Copies, type OnFailure } from "../../packages/cli/src/mirror/Copies.ts"
import { cutover } from "../../packages/cli/src/mirror/Cutover.ts"
import type { Follower } from "../../packages/cli/src/mirror/Mirror.ts"
import { syncTopics } from "../../packages/cli/src/mirror/Topics.ts"
import { cutOver, expectSame, mirrorOnce, startMirror, write } from "./Commands.ts"
import { type Pair, run, startPair } from "./Pair.ts"

let pair: Pair
beforeEach(async () => {
  pair = await startPair({ source: { topics: ["t", "u"].map((name) => ({ name, partitions: 1 })) } })
  await write(pair.source, "t", "a", "b")
})
afterEach(() => pair.close())

const phaseOf = async (topic: string) => {
  const configs = await run(topicConfigs(await pair.connect(pair.target), topic))
  return configs.find(({ name }) => name === "import.source")?.value?.split(":")[0]
}

/** Runs `sync` in the middle of a cutover. */
const midway = (sync: ReturnType<Follower["sync"]>) => ({ followers: [{ plan: Effect.never, sync: () => sync }] })

it("opens some topics while the others keep following, and reports late writes", async () => {
  await using running = startMirror(await pair.open())
  await running.caughtUp()
  await write(pair.source, "t", "c")
  const onlyT = async () => cutOver(await pair.open({ wantsTopic: (name) => name === "t" }))
  expect(await onlyT()).toMatchObject({ topics: ["t"], earlierTopics: [], partitions: 1 })
  expect(await pair.target.produce("t", { value: "d" })).toMatchObject([{ offset: 3 }])
  expect(await onlyT()).toMatchObject({ topics: [], earlierTopics: ["t"] })
  await write(pair.source, "u", "x")
  await expectSame(pair, "u")
  await running.until({ topics: 1, movedTopics: 1, problems: [] })
  await write(pair.source, "t", "late")
  const late = /wrote to topic t in the source after its cutover.*partition 0 from offset 3/
  await running.reported(late)
  await expect(onlyT()).rejects.toThrow(late)
  await run(deleteTopic(await pair.connect(pair.source), "t"))
  await write(pair.source, "t", "later")
  await running.reported(/after its cutover.*partition 0 from offset 0/)
})

it("reads only what the mirror has not verified", async () => {
  await write(pair.source, "t", ..."cdefghijklmnopqrst")
  await mirrorOnce(pair)
  pair.source.clearRequests()
  await cutOver(await pair.open())
  expect(pair.source.requests({ api: "Fetch", offset: 12 })).toHaveLength(1)
  expect(pair.source.requests({ api: "Fetch" })).toHaveLength(1)
})

it.for<[string, () => Promise<unknown>]>([
  ["Topic t still gets records", () => write(pair.source, "t", "c")],
  ["Topic v was created", () => write(pair.source, "v", "c")],
  ["Topic t was created or enlarged", async () => run(addPartitions(await pair.connect(pair.source), "t", 2))]
])("opens nothing after a change in the source: %s", async ([problem, change]) => {
  await expect(cutOver(await pair.open(), midway(Effect.as(Effect.promise(change), [])))).rejects.toThrow(problem)
  expect([await phaseOf("t"), await phaseOf("u")]).toEqual(["mirror", "mirror"])
})

it("opens nothing if the schemas or ACLs have a problem", async () => {
  await expect(cutOver(await pair.open(), midway(Effect.succeed(["A conflict."])))).rejects.toThrow("A conflict.")
  expect(await phaseOf("t")).toBe("mirror")
})

it("releases the topics when it is interrupted, unless another run has opened them", async () => {
  await using running = startMirror(await pair.open())
  const stuck = Effect.runFork(cutover(await pair.open(), { ...midway(Effect.never), inform: () => {} }))
  await running.reported(/waits for a cutover/)
  await cutOver(await pair.open({ wantsTopic: (name) => name === "t" }))
  await run(Fiber.interrupt(stuck))
  expect([await phaseOf("t"), await phaseOf("u")]).toEqual([undefined, "mirror"])
})

it("keeps a mirror that has missed the cutover from deleting records", async () => {
  const mirror = await pair.open()
  const copies = new Copies(mirror)
  copies.select((await run(syncTopics(mirror))).mirrored)
  await cutOver(await pair.open())
  await run(deleteRecords(mirror.source, "t", 0, 2))
  const abort: OnFailure = (_, error) => Effect.fail(error)
  await run(copies.observe(abort))
  await expect(run(copies.copy(abort))).rejects.toThrow("INVALID_TOPIC_EXCEPTION")
  expect(await pair.target.topic("t").records()).toHaveLength(2)
})

it.for<[Array<number>, number]>([
  [[1, 2, 3, 4], 0],
  [[10, 20, 21, 22], 0],
  [[10, 20, 30], 13_500]
])("after writes in the seconds %j, it waits for %i ms", ([writes, expectedMs]) => {
  let activity: Activity | undefined
  for (let second = 0; second <= writes.at(-1)!; second++)
    activity = withTotal(activity, writes.filter((at) => at <= second).length, second * 1_000, (second - 1) * 1_000)
  expect(idleMsLeft(activity!, writes.at(-1)! * 1_000)).toBe(expectedMs)
})
