/** Callers rewrite, skip or sweep what is damaged. A document that is merely too new, or was not read, must stop them. */
import { Effect, Schema } from "effect"
import { describe, expect, it } from "vitest"
import { damaged, getDocument, ifIntact, orSpare, putDocument } from "../../src/archive/Documents.ts"
import { Problems } from "../../src/archive/Problems.ts"
import { MemoryStore, storeFailure } from "../objects/MemoryStore.ts"

const KEY = "document"

describe.each<[string, typeof ifIntact]>([
  ["a read that tolerates damage", ifIntact],
  ["a check that notes damage", (check) => new Problems().noting(check)]
])("%s", (_, tolerant) => {
  async function read(change: (store: MemoryStore) => unknown, format = 4) {
    const store = new MemoryStore()
    await Effect.runPromise(putDocument(store, format, KEY, { name: "a" }))
    change(store)
    return Effect.runPromise(tolerant(getDocument(store, KEY, Schema.Struct({ name: Schema.String }))))
  }

  it("returns an intact document, and nothing for a missing or corrupt one", async () => {
    expect(await read(() => {})).toEqual({ name: "a" })
    expect(await read(({ objects }) => objects.delete(KEY))).toBeUndefined()
    expect(await read(({ objects }) => objects.set(KEY, Uint8Array.of(1)))).toBeUndefined()
  })

  it("fails for a document of a newer release", async () => {
    await expect(read(() => {}, 99)).rejects.toThrow("Use a newer release")
  })

  it("fails if the store does", async () => {
    const fault = () => storeFailure("rejected")
    await expect(read((store) => Object.assign(store, { fault }))).rejects.toMatchObject({ reason: "rejected" })
  })
})

it("a corrupt document whose spare was not read is no damage", async () => {
  const read = orSpare(Effect.fail(damaged(new MemoryStore(), KEY, "is truncated")), storeFailure("unavailable"))
  await expect(Effect.runPromise(ifIntact(read))).rejects.toMatchObject({ reason: "unavailable" })
})
