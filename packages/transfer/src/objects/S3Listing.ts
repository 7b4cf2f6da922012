/**
 * Lists a bucket in the order of its keys. Callers continue after the last key of a page, and sweepers delete what no
 * listed document uses, so a page must never pass over a key.
 *
 * Stores that keep objects in directories differ from S3's order in two ways, which sorting corrects. They list `a/b`
 * before `a-b`. With versioning, SeaweedFS also lists `a.b` before `a`, which it stores as `a.versions`. A page with any
 * other disorder is compared with the whole listing.
 */
import { Array as Arrays, Effect, Result } from "effect"
import type { ObjectStore, StoredObject } from "./ObjectStore.ts"
import type { Decode, S3Client } from "./S3Client.ts"
import { invalidResponse, type S3Failure } from "./S3Failure.ts"
import { elementsOf, isComplete, textOf } from "./S3Xml.ts"

/** A bucket with versioning returns empty pages while it skips delete markers. */
const PAGES_MAX = 10_000
/** Limits the keys that wait for the next page, because another program's keys may all have one stem. */
const HELD_KEYS_MAX = 1_000
/** Amazon's GLACIER_IR and Google's ARCHIVE can be read at once. The last three are Alibaba's. */
const COLD = /^(GLACIER|DEEP_ARCHIVE|Archive|ColdArchive|DeepColdArchive)$/

const UNORDERED: S3Failure = {
  reason: "rejected",
  code: "",
  text: "the store does not list keys in order, so a restore would miss objects. Use a bucket with sorted listings."
}

type Listing = Effect.Success<ReturnType<ObjectStore["list"]>>

/** Both fields include the store's own prefix. */
interface Range {
  readonly prefix: string
  readonly after: string
}

interface Page {
  readonly objects: ReadonlyArray<StoredObject>
  /** Present if the listing continues. */
  readonly token: string | undefined
}

const decodePage: Decode<Page> = ({ status, body }) => {
  const xml = body.toString()
  if (status !== 200 || xml.includes("<Error")) return undefined
  const isEncoded = textOf(xml, "EncodingType") === "url"
  const objects = elementsOf(xml, "Contents").map((element) => {
    const key = textOf(element, "Key") ?? ""
    // S3 encodes keys like form values, with a plus sign for a space.
    return {
      key: isEncoded ? (new URLSearchParams(`key=${key.replaceAll("&", "%26")}`).get("key") ?? "") : key,
      bytes: Number(textOf(element, "Size")),
      ...(COLD.test(textOf(element, "StorageClass") ?? "") && { isCold: true as const })
    }
  })
  const token = textOf(xml, "IsTruncated") === "false" ? undefined : (textOf(xml, "NextContinuationToken") ?? "")
  return isComplete(xml, "ListBucketResult") &&
    token !== "" &&
    objects.every(({ key, bytes }) => key !== "" && bytes >= 0)
    ? Result.succeed({ objects, token })
    : Result.fail(invalidResponse("is not a complete listing"))
}

/** Visits the pages until `visit` returns true, or the listing ends. */
const forEachPage = Effect.fnUntraced(function* (
  client: S3Client,
  { prefix, after }: Range,
  visit: (page: Page) => boolean
): Effect.fn.Return<void, S3Failure> {
  let start: Readonly<Record<string, string>> = after > prefix ? { "start-after": after } : {}
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const query = { "list-type": "2", "encoding-type": "url", prefix, ...start }
    const page: Page = yield* client.send({ method: "GET", query }, decodePage)
    if (page.objects.some(({ key }) => !key.startsWith(prefix))) {
      return yield* Effect.fail(invalidResponse("has keys outside the prefix"))
    }
    if (visit(page) || page.token === undefined) return
    if (page.token === start["continuation-token"]) break
    start = { "continuation-token": page.token }
  }
  return yield* Effect.fail(invalidResponse("is a listing that does not end"))
})

const folderOf = (key: string): string => key.slice(0, key.lastIndexOf("/") + 1)

const mayFollow = (earlier: string, later: string): boolean =>
  earlier <= later || earlier.startsWith(later) || folderOf(earlier) !== folderOf(later)

/**
 * Returns whether `key` sorts before everything that a store may list after `last`. A late key is a prefix of `last` that
 * is followed by a character up to the dot, so the shortest of those prefixes, the stem, is the limit.
 */
const isSettled = (key: string, last: string): boolean => {
  const folder = folderOf(last)
  const end = last.slice(folder.length).search(/[ -.]/)
  return end === -1 ? key <= last : key < last.slice(0, folder.length + end)
}

/** Web consoles create an empty object for each folder. */
const isInRange = (key: string, { after }: Range): boolean => key > after && !key.endsWith("/")

/** Returns the first objects of the range. `isDoubtful` is set if sorting may not have been enough. */
const readSorted = Effect.fnUntraced(function* (
  client: S3Client,
  range: Range
): Effect.fn.Return<Listing & { readonly isDoubtful: boolean }, S3Failure> {
  const found = new Map<string, StoredObject>()
  let listing: Listing = { objects: [], hasMore: false }
  let last = ""
  let isOrdered = true
  yield* forEachPage(client, range, ({ objects, token }) => {
    for (const object of objects) {
      isOrdered &&= mayFollow(last, object.key)
      last = object.key
      if (isInRange(last, range)) found.set(last, object)
    }
    const sorted = [...found.values()].sort((a, b) => (a.key < b.key ? -1 : 1))
    const hasMore = token !== undefined
    const isReady = ({ key }: StoredObject, index: number): boolean =>
      !hasMore || isSettled(key, last) || index < sorted.length - HELD_KEYS_MAX
    listing = { objects: Arrays.takeWhile(sorted, isReady), hasMore }
    return listing.objects.length > 0
  })
  return { ...listing, isDoubtful: !isOrdered && (listing.hasMore || range.after > range.prefix) }
})

const passesOver = ({ objects, hasMore }: Listing): ((key: string) => boolean) => {
  const keys = new Set(objects.map(({ key }) => key))
  return (key) => !keys.has(key) && (!hasMore || key < objects.at(-1)!.key)
}

/**
 * Fails if the listing has passed over a key. A store that sorts by something else, as Storj does by its encrypted keys,
 * must be rejected, because some of its incomplete pages would look sorted.
 */
const checkComplete = Effect.fnUntraced(function* (
  client: S3Client,
  range: Range,
  listing: Listing
): Effect.fn.Return<void, S3Failure> {
  const isPassedOver = passesOver(listing)
  const absent: Array<string> = []
  yield* forEachPage(client, { ...range, after: "" }, ({ objects }) => {
    for (const { key } of objects) if (isInRange(key, range) && isPassedOver(key)) absent.push(key)
    return absent.length > HELD_KEYS_MAX
  })
  // An object that was written meanwhile is in a second listing.
  if (absent.length > 0 && absent.some(passesOver(yield* readSorted(client, range)))) yield* Effect.fail(UNORDERED)
})

export const list = Effect.fnUntraced(function* (
  client: S3Client,
  root: string,
  prefix: string,
  after: string
): Effect.fn.Return<Listing, S3Failure> {
  // SeaweedFS ignores the prefix if the start is outside it.
  if (after > prefix && !after.startsWith(prefix)) return { objects: [], hasMore: false }
  const range = { prefix: root + prefix, after: root + after }
  const { objects, hasMore, isDoubtful } = yield* readSorted(client, range)
  if (isDoubtful) yield* checkComplete(client, range, { objects, hasMore })
  return { objects: objects.map((object) => ({ ...object, key: object.key.slice(root.length) })), hasMore }
})
