/**
 * Reads the pages of ListObjectsV2, in the store's own order.
 *
 * SeaweedFS 4.18 reads only as many entries of a folder as the page has room for, and counts delete markers among them. It
 * then drops the rest of that folder without a sign. A request therefore asks for twice the keys that are used, which
 * leaves room for 5,000 entries in every folder. Most stores return 1,000 keys anyway. A proxy can hide which store responds.
 */
import { Effect, Result } from "effect"
import type { StoredObject } from "./ObjectStore.ts"
import type { Decode, S3Client } from "./S3Client.ts"
import { invalidResponse, type S3Failure } from "./S3Failure.ts"
import { elementsOf, isComplete, textOf } from "./S3Xml.ts"

const USED_KEYS_MAX = 5_000
/** A bucket with versioning returns empty pages while it skips delete markers. */
const PAGES_MAX = 10_000
/** Amazon's GLACIER_IR and Google's ARCHIVE can be read at once. The last three are Alibaba's. */
const COLD = /^(GLACIER|DEEP_ARCHIVE|Archive|ColdArchive|DeepColdArchive)$/

type Query = Readonly<Record<string, string>>

/** Both fields include the store's own prefix. */
export interface Range {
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

export class S3Pages {
  readonly #client: S3Client
  /** Cloudflare R2 and Alibaba OSS, among others, reject a request for more than 1,000 keys. */
  #acceptsSize = true

  constructor(client: S3Client) {
    this.#client = client
  }

  /** Visits the pages until `visit` returns true, or the listing ends. A page may repeat keys of the one before. */
  forEach(
    { prefix, after }: Range,
    visit: (objects: ReadonlyArray<StoredObject>, hasMore: boolean) => boolean
  ): Effect.Effect<void, S3Failure> {
    return Effect.gen({ self: this }, function* (this: S3Pages) {
      let start: Query = after > prefix ? { "start-after": after } : {}
      for (let pages = 0; pages < PAGES_MAX; pages++) {
        const { objects, token }: Page = yield* this.#read({
          "list-type": "2",
          "encoding-type": "url",
          prefix,
          ...start
        })
        if (objects.some(({ key }) => !key.startsWith(prefix))) {
          return yield* Effect.fail(invalidResponse("has keys outside the prefix"))
        }
        const used = objects.slice(0, USED_KEYS_MAX)
        const isCut = used.length < objects.length
        if (visit(used, isCut || token !== undefined)) return
        if (isCut) start = { "start-after": used.at(-1)!.key }
        else if (token === undefined) return
        else if (token === start["continuation-token"]) break
        else start = { "continuation-token": token }
      }
      return yield* Effect.fail(invalidResponse("is a listing that does not end"))
    })
  }

  #read(query: Query): Effect.Effect<Page, S3Failure> {
    const plain = this.#client.send({ method: "GET", query }, decodePage)
    if (!this.#acceptsSize) return plain
    const giveUpSize = Effect.sync(() => {
      this.#acceptsSize = false
    })
    return Effect.catchIf(
      this.#client.send({ method: "GET", query: { ...query, "max-keys": `${2 * USED_KEYS_MAX}` } }, decodePage),
      ({ reason, status }) => reason === "rejected" && status === 400,
      () => Effect.tap(plain, giveUpSize)
    )
  }
}
