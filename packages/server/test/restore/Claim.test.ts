/** The check for newer data in `--archive`, while that store fails. */
import { Obstacles } from "@chronik-effect/transfer/errors/Obstacles.ts"
import { Effect, Logger } from "effect"
import { expect, it } from "vitest"
import { HandMadeArchive, TIMELINE, topicOf } from "../../../transfer/test/import/HandMadeArchive.ts"
import { MemoryStore, storeFailure } from "../../../transfer/test/objects/MemoryStore.ts"
import { NodeConfig } from "../../src/config/NodeConfig.ts"
import { choose } from "../../src/restore/Claim.ts"

/** The store fails from the moment at which the restore has chosen its point. */
async function chooseWith(archive: string) {
  const [store, failing] = [new MemoryStore(), new MemoryStore()]
  await new HandMadeArchive(store).add([topicOf("t")])
  failing.fault = () => storeFailure("unavailable")
  const stores = [store]
  const restore = { from: store.location, timeline: TIMELINE }
  const logged: Array<string> = []
  const plan = await choose(restore, () => Effect.succeed(stores.pop() ?? failing), new Obstacles()).pipe(
    Effect.provide(NodeConfig.layer({ archive, restore })),
    Effect.provide(Logger.layer([Logger.make(({ message }) => logged.push(String(message)))])),
    Effect.runPromise
  )
  return { plan, logged }
}

it("does not continue an archive that it cannot check for newer data", async () => {
  await expect(chooseWith("s3://memory")).rejects.toMatchObject({ _tag: "StoreError", reason: "unavailable" })
})

it("restores from a copy if the store of --archive is lost, and says what it could not check", async () => {
  expect(await chooseWith("s3://lost")).toMatchObject({
    plan: { timeline: TIMELINE },
    logged: [expect.stringContaining("Cannot check whether --archive has newer data")]
  })
})
