import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { MetadataApi, type MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { Effect } from "effect"
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest"
import { onImports } from "../../../../test/support/PrivateFaults.ts"
import { alterCopies } from "../../src/import/TopicRequests.ts"
import { Copies, type OnFailure } from "../../src/mirror/records/Copies.ts"
import type { MirrorReason } from "../../src/mirror/state/MirrorReason.ts"
import { syncTopics } from "../../src/mirror/topics/Topics.ts"
import { cutOver, expectSame, mirrorOnce, startMirror, write } from "./Commands.ts"
import { type Pair, run, startPair } from "./Pair.ts"
import { rejected } from "./Reasons.ts"

let pair: Pair
beforeEach(async () => {
  pair = await startPair({ source: { topics: ["t", "u"].map((name) => ({ name, partitions: 1 })) } })
  await write(pair.source, "t", "a", "a", "b")
})
afterEach(() => pair.close())

const abort: OnFailure = (_, error) => Effect.fail(error)

it("is not caught up while the source is down", async () => {
  await using running = startMirror(await pair.open())
  await running.caughtUp()
  const count = running.reports.length
  await pair.source.close()
  await running.until({ isLagKnown: false, isCaughtUp: false })
  // It says so before the failed requests count as problems.
  expect(running.reports.slice(count).find(({ isCaughtUp }) => !isCaughtUp)).toMatchObject({ problems: [] })
})

it("copies the other topics while one keeps getting a retriable error", async () => {
  const fault = onImports("t").error("NOT_ENOUGH_REPLICAS")
  await using running = startMirror(await pair.open())
  await expect.poll(() => fault.hits).toBeGreaterThan(0)
  await write(pair.source, "u", "x")
  await expectSame(pair, "u")
  await running.reported(/t-0.*NOT_ENOUGH_REPLICAS/)
  expect(running.reports.filter(({ isCaughtUp }) => isCaughtUp)).toEqual([])
  fault.remove()
  await running.caughtUp()
})

it("gives the first turn of a round to the partition with the most lag", async () => {
  await write(pair.source, "u", "a", "b", "c", "d")
  const mirror = await pair.open()
  const copies = new Copies(mirror)
  copies.select((await run(syncTopics(mirror))).mirrored)
  const [t, u] = copies.all.map((copy) => vi.spyOn(copy, "copySome"))
  await run(Effect.andThen(copies.observe(abort), copies.copy(abort)))
  expect(u).toHaveBeenCalledBefore(t!)
})

it("opens nothing after a second cutover has released a topic", async () => {
  const midway = (work: Effect.Effect<Array<MirrorReason>>) => ({
    followers: [{ plan: Effect.never, sync: () => work }]
  })
  const onlyU = await pair.open({ wantsTopic: (name) => name === "u" })
  const second = () => expect(cutOver(onlyU, midway(Effect.succeed([rejected("No.")])))).rejects.toThrow("No.")
  await expect(cutOver(await pair.open(), midway(Effect.as(Effect.promise(second), [])))).rejects.toThrow(
    /cut over no topic.*Another cutover has released topic u/s
  )
})

describe("a change of cleanup.policy is no truncation", () => {
  const setPolicy = async (policy: string) => {
    const changes = Object.entries({ "cleanup.policy": policy, "retention.ms": "-1" })
    expect(await run(alterCopies(await pair.connect(pair.source), [{ name: "t", changes }]))).toEqual([])
  }
  const compactSource = async () => {
    await pair.source.clock.advance("8 days")
    expect(await pair.source.topic("t").records()).toHaveLength(2)
  }

  it("if compaction has ended", async () => {
    await setPolicy("compact")
    await mirrorOnce(pair)
    await compactSource()
    await setPolicy("delete")
    expect(await cutOver(await pair.open())).toMatchObject({ topics: ["t", "u"] })
  })

  it("if compaction begins before the mirror knows", async () => {
    const mirror = await pair.open()
    const copies = new Copies(mirror)
    copies.select((await run(syncTopics(mirror))).mirrored)
    await run(Effect.andThen(copies.observe(abort), copies.copy(abort)))
    await setPolicy("compact")
    await compactSource()
    await run(copies.verify(copies.all, abort))
    expect(copies.all[0]).toMatchObject({ verified: 3 })
  })
})

/** Reports newer leader epochs, because a single node has no elections. */
const afterElection = (connection: Connection): Connection => {
  const request: Connection["request"] = (api, ...rest) =>
    Effect.map(connection.request(api, ...rest), (response) => {
      if (api.key === MetadataApi.key)
        for (const one of (response as MetadataResponse).topics.flatMap(({ partitions }) => partitions))
          Object.assign(one, { leaderEpoch: one.leaderEpoch + 1 })
      return response
    })
  return new Proxy(connection, {
    get: (_, key: keyof Connection) => {
      const value = key === "request" ? request : connection[key]
      return typeof value === "function" ? value.bind(connection) : value
    }
  })
}

it("trusts no source broker that has missed an election", async () => {
  await using successor = await pair.source.fork()
  await write(successor, "t", "c")
  // A Kafka broker that is cut off from its controller still acts as the leader, and lists the other brokers.
  const [source, current] = [await pair.connect(pair.source), await pair.connect(successor)]
  const atResponding: KafkaClient["atResponding"] = (call) =>
    Effect.all([source.at(toAny(), call), current.at(toAny(), (at) => call(afterElection(at)))]).pipe(
      Effect.map((results) => ({ results, failures: [] }))
    )
  const stale = await pair.open({ source: Object.assign(source, { atResponding }) })
  const problem = /brokers disagree about the leaders/
  await expect(cutOver(stale)).rejects.toThrow(problem)
  await using misled = startMirror(stale)
  await misled.reported(problem)
  await using running = startMirror(await pair.open({ source: current }))
  await running.caughtUp()
  await expect(cutOver(stale)).rejects.toThrow(problem)
  expect(misled.reports.flatMap(({ problems }) => problems).join()).not.toContain("truncated")
  await misled.stop()
  // After its restart, the broker names the current leader.
  await cutOver(await pair.open({ source: current }))
  await expectSame({ ...pair, source: successor }, "t")
})
