/**
 * Lists a bucket in the order of its keys. Callers continue after the last key of a page, and sweepers delete what no
 * listed document uses, so a page must never pass over a key.
 *
 * Stores that keep objects in directories differ from S3's order in two ways, which sorting corrects. They list `a/b`
 * before `a-b`. With versioning, SeaweedFS also lists `a.b` before `a`, which it stores as `a.versions`. A page with any
 * other disorder is compared with the whole listing.
 */
import { Array as Arrays, Effect } from "effect"
import type { ObjectStore, StoredObject } from "./ObjectStore.ts"
import type { S3Failure } from "./S3Failure.ts"
import type { Range, S3Pages } from "./S3Pages.ts"

/** Limits the keys that wait for the next page, because another program's keys may all have one stem. */
const HELD_KEYS_MAX = 1_000

const UNORDERED: S3Failure = {
  reason: "rejected",
  code: "",
  text: "the store does not list keys in order, so a restore would miss objects. Use a bucket with sorted listings."
}

type Listing = Effect.Success<ReturnType<ObjectStore["list"]>>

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
  pages: S3Pages,
  range: Range
): Effect.fn.Return<Listing & { readonly isDoubtful: boolean }, S3Failure> {
  const found = new Map<string, StoredObject>()
  let listing: Listing = { objects: [], hasMore: false }
  let last = ""
  let isOrdered = true
  yield* pages.forEach(range, (objects, hasMore) => {
    for (const object of objects) {
      isOrdered &&= mayFollow(last, object.key)
      last = object.key
      if (isInRange(last, range)) found.set(last, object)
    }
    const sorted = [...found.values()].sort((a, b) => (a.key < b.key ? -1 : 1))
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
 * Returns a listing that passes over no key. A store that sorts by something else, as Storj does by its encrypted keys,
 * must be rejected, because some of its incomplete pages would look sorted.
 */
const confirm = Effect.fnUntraced(function* (
  pages: S3Pages,
  range: Range,
  listing: Listing
): Effect.fn.Return<Listing, S3Failure> {
  const isPassedOver = passesOver(listing)
  const absent: Array<string> = []
  yield* pages.forEach({ ...range, after: "" }, (objects) => {
    for (const { key } of objects) if (isInRange(key, range) && isPassedOver(key)) absent.push(key)
    return absent.length > HELD_KEYS_MAX
  })
  if (absent.length === 0) return listing
  // An object that was written meanwhile is in a second listing.
  const second = yield* readSorted(pages, range)
  return absent.some(passesOver(second)) ? yield* Effect.fail(UNORDERED) : second
})

export const list = Effect.fnUntraced(function* (
  pages: S3Pages,
  root: string,
  prefix: string,
  after: string
): Effect.fn.Return<Listing, S3Failure> {
  // SeaweedFS ignores the prefix if the start is outside it.
  if (after > prefix && !after.startsWith(prefix)) return { objects: [], hasMore: false }
  const range = { prefix: root + prefix, after: root + after }
  const sorted = yield* readSorted(pages, range)
  const { objects, hasMore } = sorted.isDoubtful ? yield* confirm(pages, range, sorted) : sorted
  return { objects: objects.map((object) => ({ ...object, key: object.key.slice(root.length) })), hasMore }
})
