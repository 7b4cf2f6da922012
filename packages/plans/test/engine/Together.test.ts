import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { on, play, requestsOf } from "../../../client/test/MemoryCluster.ts"
import { changeTogether, readTogether, readUntilFailure } from "../../src/engine/Together.ts"

const range = (length: number): Array<number> => Array.from({ length }, (_, at) => at)

it("returns the results before the first failure", () => {
  const tasks = range(5).map((at) => (at < 2 || at === 3 ? Effect.succeed(at) : Effect.fail(at)))
  expect(play([], () => readUntilFailure(tasks)).result).toEqual({ results: [0, 1], failure: { error: 2 } })
})

it("starts a task again alone before one of its checks could time out", () => {
  const starts = [0, 0]
  const tasks = range(2).map((at) =>
    Effect.suspend(() => (++starts[at]! === 1 && at === 1 ? Effect.never : Effect.succeed(at)))
  )
  expect(play([], () => readTogether(tasks))).toMatchObject({ result: [0, 1], seconds: 3 })
  expect(starts).toEqual([1, 2])
})

it("lets only eight tasks read records at once", () => {
  let [reading, most] = [0, 0]
  const played = play([on(FetchApi, () => ({}))], (client) => {
    const read = Effect.gen(function* () {
      yield* (yield* client.any).request(FetchApi, {})
      most = Math.max(most, ++reading)
      yield* Effect.sleep(1)
      reading--
    })
    return readTogether(range(20).map(() => read))
  })
  expect([most, requestsOf(played, FetchApi).length]).toEqual([8, 20])
})

it("starts no further page of changes after a failure", () => {
  const changes = range(250).map((at) => (at === 150 ? Effect.fail(at) : Effect.succeed(at)))
  expect(play([], () => changeTogether(changes)).result).toHaveLength(200)
})
