/** Listings of stores that differ from Amazon S3 in their order or their pages. */
import { hash } from "node:crypto"
import { Effect } from "effect"
import { beforeEach, expect, it } from "vitest"
import { forEachObject } from "../../src/archive/Journal.ts"
import { openStore } from "../../src/objects/Open.ts"
import { sendError } from "./Endpoint.ts"
import { type S3Server, startS3Server } from "./S3Server.ts"

let server: S3Server
beforeEach(async () => {
  server = await startS3Server()
  return server.close
})

const store = (keys: ReadonlyArray<string>): void => {
  for (const key of keys) server.objects.set(`p/${key}`, Buffer.of(1))
}

const listed = (after?: string): Promise<ReadonlyArray<string>> => {
  const keys: Array<string> = []
  return openStore(server.location("p"), server.environment).pipe(
    Effect.flatMap((opened) => forEachObject(opened, "", after, (key) => keys.push(key))),
    Effect.as(keys),
    Effect.scoped,
    Effect.runPromise
  )
}

it.each([1, 2, 3, 4, 5])("has every key if pages of %i end between a key and its extensions", async (pageObjects) => {
  const keys = ["1", "1 (1)", "1-a", "1-a.bak", "1-a.spare", "1-b", "1.spare", "10", "2-a", "2-a.spare", "3"]
  Object.assign(server, { pageObjects, storedName: (key: string) => `${key}.versions` })
  store(keys)
  for (const after of ["0", ...keys]) expect(await listed(after)).toEqual(keys.filter((key) => key > after))
})

it("accepts another disorder if the whole listing shows that it hides nothing", async () => {
  server.storedName = (key) => key.toLowerCase()
  store(["1", "2", "README", "notes"])
  expect(await listed("1")).toEqual(["2", "README", "notes"])
})

it.each([
  ["a start", 1_000, "key3"],
  ["the end of a page", 5, undefined]
])("rejects a store whose order hides keys at %s", async (_, pageObjects, after) => {
  Object.assign(server, { pageObjects, storedName: (key: string) => `p/key${hash("md5", key)}` })
  store(Array.from({ length: 30 }, (_, index) => `key${index}`))
  const message = expect.stringContaining("does not list keys in order")
  await expect(listed(after)).rejects.toMatchObject({ reason: "rejected", message })
})

it("uses only the first half of a large page, because SeaweedFS may drop keys in the second", async () => {
  const keys = Array.from({ length: 5_002 }, (_, index) => `${10_000 + index}`)
  server.pageObjects = 10_000
  store(keys)
  expect(await listed()).toEqual(keys)
  expect(server.requests.map(({ url }) => /start-after=([^&]+)/.exec(url!)?.[1])).toEqual([undefined, "p%2F14999"])
})

it("stops asking for large pages if the store rejects them", async () => {
  server.pageObjects = 1
  server.intercept = ({ url }, response, proceed) =>
    url!.includes("max-keys") ? sendError(response, 400, "InvalidMaxKeys") : proceed()
  store(["a", "b"])
  expect(await listed()).toEqual(["a", "b"])
  expect(server.requests).toHaveLength(3)
})
