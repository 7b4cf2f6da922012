/** An operator's mistakes must cause no damage, and get no misleading advice. */
import { Effect } from "effect"
import { afterEach, beforeEach, expect, it } from "vitest"
import type { Parsed } from "../../../cli/src/args/Command.ts"
import { withClusters } from "../../../cli/src/commands/mirror/MirrorClients.ts"
import { mirrorText } from "../../src/mirror/state/MirrorReason.ts"
import { cutoverKey } from "../../src/mirror/state/State.ts"
import { planTopics, syncTopics } from "../../src/mirror/topics/Topics.ts"
import { cutOver, write } from "./Commands.ts"
import { type Pair, run, startPair } from "./Pair.ts"

let pair: Pair
beforeEach(async () => {
  pair = await startPair()
  await write(pair.source, "t", "a")
})
afterEach(() => pair.close())

const sync = async () => run(syncTopics(await pair.open()))

it("leaves a topic alone that is deleted or recreated after its cutover", async () => {
  await cutOver(await pair.open())
  await pair.target.adminClient.deleteTopic({ topic: "t" })
  expect(await sync()).toMatchObject({ mirrored: [], problems: [] })
  expect(pair.warnings.join()).toContain("deleted in the target after its cutover")
  await pair.target.adminClient.createTopic({ topic: "t" })
  expect(await cutOver(await pair.open())).toMatchObject({ topics: [], earlierTopics: ["t"] })
  expect(await pair.target.produce("t", { value: "b" })).toMatchObject([{ offset: 0 }])
})

it("starts a deleted copy over if its cutover was killed before it opened the topic", async () => {
  const { targetId } = (await sync()).mirrored[0]!
  await run((await pair.open()).state.set([[cutoverKey(targetId), [1]]]))
  await sync()
  await pair.target.adminClient.deleteTopic({ topic: "t" })
  expect(await sync()).toMatchObject({ mirrored: [{ name: "t" }], moved: [] })
})

it("does not advise deleting the original if the addresses are swapped", async () => {
  const { source, target } = await pair.open()
  const plan = planTopics(await pair.open({ source: target, target: source }))
  expect((await run(plan)).differences.join()).toContain("--from is the old cluster")
  await sync()
  const { problems } = await run(plan)
  expect(problems.map(mirrorText).join()).toContain("swapped")
  expect(problems.map(mirrorText).join()).not.toMatch(/delete/i)
})

it("gives no advice about flags after a cluster has responded", async () => {
  const flags = { from: [pair.source.bootstrap], "bootstrap-server": [pair.target.bootstrap], timeout: ["1"] }
  // `withClusters` reads only the flags.
  const parsed = { flags: new Map(Object.entries(flags)) } as unknown as Parsed
  const attempt = () =>
    withClusters(
      parsed,
      () => {},
      (source) => Effect.all([source.metadata([]), Effect.promise(() => pair.source.close()), source.metadata([])])
    )
  await expect(attempt()).rejects.toThrow(/^Source cluster: (?!.*--from)/)
  await expect(attempt()).rejects.toThrow("Check --from")
})
