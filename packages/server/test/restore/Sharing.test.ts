/** A restore leaves records in the archive only if it has proof that `--archive` is that archive. */
import { Effect, Logger } from "effect"
import { expect, it } from "vitest"
import { HandMadeArchive, topicOf } from "../../../transfer/test/import/HandMadeArchive.ts"
import { MemoryStore, type StoreRequest, storeFailure } from "../../../transfer/test/objects/MemoryStore.ts"
import { NodeConfig } from "../../src/config/NodeConfig.ts"
import { isOwnArchive } from "../../src/restore/Sharing.ts"

/** `--restore-from` and `--archive` are two names of one store, which rejects the requests that `fails` selects. */
async function compare(fails: (request: StoreRequest) => boolean) {
  const store = new MemoryStore()
  const point = await new HandMadeArchive(store).add([topicOf("t")])
  store.fault = (request, perform) => (fails(request) ? storeFailure("rejected") : perform)
  const logged: Array<string> = []
  const isOwn = await isOwnArchive(store, point, () => Effect.succeed(store), { mayWrite: true }).pipe(
    Effect.provide(NodeConfig.layer({ archive: "s3://alias", restore: { from: store.location } })),
    Effect.provide(Logger.layer([Logger.make(({ message }) => logged.push(String(message)))])),
    Effect.runPromise
  )
  return { isOwn, logged, probes: [...store.objects.keys()].filter((key) => key.startsWith("probe-")) }
}

it("recognizes another name of the archive, and removes its probe", async () => {
  expect(await compare(() => false)).toEqual({ isOwn: true, logged: [], probes: [] })
})

it.each<[string, (request: StoreRequest) => boolean]>([
  ["read the point", ({ key }) => !key.startsWith("probe-")],
  ["write its probe", ({ operation }) => operation === "put"],
  ["read its probe back", ({ operation, key }) => operation === "get" && key.startsWith("probe-")]
])("copies all records if it cannot %s", async (_, fails) => {
  const logged = [expect.stringContaining("all records are copied")]
  expect(await compare(fails)).toEqual({ isOwn: false, logged, probes: [] })
})
