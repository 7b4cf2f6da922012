/** Adds a synthetic tier's objects to an S3 server. They precede the real ones, and are listed only within their folder. */
import type { ServerResponse } from "node:http"
import { keyOf, spareOf } from "@chronik-effect/core/archive/Names.ts"
import { BUCKET } from "../../../packages/transfer/test/objects/Endpoint.ts"
import type { S3Server } from "../../../packages/transfer/test/objects/S3Server.ts"
import { type Names, PACK_BYTES, type SyntheticTier } from "./SyntheticTier.ts"

/** Computing each page's real size would make a listing slow. */
const LISTED_PAGE_BYTES = 3_000

interface Folder extends Names {
  readonly prefix: string
  readonly bytes: number
}

const indexAfter = ({ prefix, count, at }: Folder, key: string): number => {
  let [low, high] = [0, count]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (prefix + at(middle) <= key) low = middle + 1
    else high = middle
  }
  return low
}

export class SyntheticBucket {
  /** The keys of the synthetic objects that were deleted. */
  readonly deleted = new Set<string>()
  /** The requests for synthetic objects. */
  readonly reads = { packs: 0, pages: 0, listings: 0 }
  readonly #tier: SyntheticTier
  readonly #folders: ReadonlyArray<Folder>

  constructor(server: S3Server, prefix: string, tier: SyntheticTier) {
    const { timeline, packNames, pageNames } = tier
    this.#tier = tier
    this.#folders = [
      { ...packNames, prefix: `${prefix}/${keyOf(timeline, "packs")}`, bytes: PACK_BYTES },
      { ...pageNames, prefix: `${prefix}/${keyOf(timeline, "pages")}`, bytes: LISTED_PAGE_BYTES },
      { ...pageNames, prefix: `${prefix}/${keyOf(spareOf(timeline), "pages")}`, bytes: LISTED_PAGE_BYTES }
    ]
    const remove = server.objects.delete.bind(server.objects)
    server.objects.delete = (key) => {
      if (this.#folderWith(key) !== undefined) this.deleted.add(key)
      return remove(key)
    }
    server.intercept = ({ method, url = "", headers }, response, proceed) => {
      if (method !== "GET") return proceed()
      const { pathname, searchParams } = new URL(url, server.origin)
      const key = decodeURIComponent(pathname).slice(`/${BUCKET}/`.length)
      if (key === "") this.#list(searchParams, server.pageObjects, response)
      else this.#get(key, headers.range, response)
      if (!response.writableEnded) proceed()
    }
  }

  #folderWith(key: string): Folder | undefined {
    const folder = this.#folders.find(({ prefix }) => key.startsWith(prefix))
    if (folder === undefined || this.deleted.has(key)) return undefined
    const index = indexAfter(folder, key) - 1
    return index >= 0 && folder.prefix + folder.at(index) === key ? folder : undefined
  }

  #get(key: string, range: string | undefined, response: ServerResponse): void {
    const folder = this.#folderWith(key)
    if (folder === undefined) return
    const name = key.slice(folder.prefix.length)
    const page = folder.bytes === PACK_BYTES ? undefined : this.#tier.page(name)
    const size = page?.length ?? PACK_BYTES
    const [from = 0, last = size] = range?.match(/\d+/g)?.map(Number) ?? []
    const end = Math.min(size, last + 1)
    this.reads[page ? "pages" : "packs"]++
    response.setHeader("etag", '"0"').setHeader("content-length", end - from)
    if (range !== undefined) response.writeHead(206, { "content-range": `bytes ${from}-${end - 1}/${size}` })
    response.end(page?.subarray(from, end) ?? this.#tier.pack(name, from, end))
  }

  #list(query: URLSearchParams, countMax: number, response: ServerResponse): void {
    const prefix = query.get("prefix") ?? ""
    const folder = this.#folders.find((one) => prefix.startsWith(one.prefix))
    if (folder === undefined) return
    const after = query.get("start-after") ?? atob(query.get("continuation-token") ?? "")
    const keys: Array<string> = []
    // biome-ignore lint/complexity/useMathMinMax: These are strings.
    for (let i = indexAfter(folder, after > prefix ? after : prefix); i < folder.count && keys.length < countMax; i++) {
      const key = folder.prefix + folder.at(i)
      if (!key.startsWith(prefix)) break
      if (!this.deleted.has(key)) keys.push(key)
    }
    if (keys.length === 0) return
    this.reads.listings++
    const contents = keys.map((key) => `<Contents><Key>${key}</Key><Size>${folder.bytes}</Size></Contents>`)
    const more = `<IsTruncated>true</IsTruncated><NextContinuationToken>${btoa(keys.at(-1)!)}</NextContinuationToken>`
    response.end(`<ListBucketResult>${more}${contents.join("")}</ListBucketResult>`)
  }
}
