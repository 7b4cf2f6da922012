/** A small S3 server in this process. It checks signatures and checksums, and keeps its objects in memory. */
import { createHmac, hash } from "node:crypto"
import type { IncomingMessage, ServerResponse } from "node:http"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { BUCKET, type Endpoint, KEYS, listen, sendError } from "./Endpoint.ts"

interface State {
  /** By their whole key. */
  readonly objects: Map<string, Buffer>
  readonly requests: Array<Pick<IncomingMessage, "method" | "url" | "headers">>
  pageObjects: number
  /** A listing is sorted by this, and has the keys for which it is greater than the start. */
  storedName: (key: string) => string
  /** Runs in place of a request. `proceed` handles the request as usual. */
  intercept: ((request: IncomingMessage, response: ServerResponse, proceed: () => void) => void) | undefined
}

export type S3Server = Endpoint & State

export const startS3Server = async (port = 0): Promise<S3Server> => {
  const state: State = {
    objects: new Map(),
    requests: [],
    pageObjects: 1_000,
    storedName: (key) => key,
    intercept: undefined
  }
  const endpoint = await listen((request, response) => {
    state.requests.push({ method: request.method, url: request.url, headers: request.headers })
    const chunks: Array<Buffer> = []
    const proceed = (): void =>
      void request
        .on("data", (chunk) => chunks.push(chunk))
        .on("end", () => handle(state, request, Buffer.concat(chunks), response))
    if (state.intercept === undefined) proceed()
    else state.intercept(request, response, proceed)
  }, port)
  return Object.assign(state, endpoint)
}

/** Signature Version 4, over the bytes that were sent. */
const isSigned = ({ method, url = "", headers }: IncomingMessage): boolean => {
  const [, scope = "", names = "", signature] =
    /\/(\S+), SignedHeaders=(\S+), Signature=(\w+)/.exec(headers.authorization ?? "") ?? []
  const [path, query = ""] = url.split("?")
  const lines = names.split(";").map((name) => `${name}:${headers[name]}`)
  const canonical = [
    method,
    path,
    query.split("&").sort().join("&"),
    ...lines,
    "",
    names,
    headers["x-amz-content-sha256"]
  ]
  const text = ["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, hash("sha256", canonical.join("\n"))].join("\n")
  const secret = Buffer.from(`AWS4${KEYS.AWS_SECRET_ACCESS_KEY}`)
  return (
    [...scope.split("/"), text]
      .reduce((key, part) => createHmac("sha256", key).update(part).digest(), secret)
      .toString("hex") === signature
  )
}

const hasChecksum = ({ headers }: IncomingMessage, body: Buffer): boolean => {
  const crc = headers["x-amz-checksum-crc32c"]
  if (typeof crc === "string") return Buffer.from(crc, "base64").readUInt32BE() === crc32c(body, 0, body.length)
  return headers["content-md5"] === hash("md5", body, "base64")
}

const handle = (state: State, request: IncomingMessage, body: Buffer, response: ServerResponse): void => {
  const { pathname, searchParams } = new URL(request.url ?? "", "http://127.0.0.1")
  const [, bucket, ...parts] = pathname.split("/").map(decodeURIComponent)
  const key = parts.join("/")
  if (!isSigned(request)) sendError(response, 403, "SignatureDoesNotMatch")
  else if (bucket !== BUCKET) sendError(response, 404, "NoSuchBucket")
  else if (request.method === "GET" && key === "") response.end(listing(state, searchParams))
  else if (request.method === "GET") sendObject(response, state.objects.get(key), request.headers.range)
  else if (request.method === "DELETE") {
    state.objects.delete(key)
    response.writeHead(204).end()
  } else if (!hasChecksum(request, body)) {
    const name = "x-amz-checksum-crc32c" in request.headers ? "CRC32C" : "Content-MD5"
    sendError(response, 400, "BadDigest", `The ${name} did not match.`)
  } else if (request.method === "PUT") {
    state.objects.set(key, body)
    response.setHeader("etag", '"0"').end()
  } else {
    const keys = [...body.toString().matchAll(/<Key>([^<]*)<\/Key>/g)]
    if (keys.length > 1_000) return void sendError(response, 400, "MalformedXML")
    for (const [, text = ""] of keys)
      state.objects.delete(text.replace(/&#(\d+);/g, (_, code) => String.fromCharCode(code)))
    response.end("<DeleteResult/>")
  }
}

const sendObject = (response: ServerResponse, object: Buffer | undefined, range: string | undefined): void => {
  const [first = 0, last = 0] = range?.match(/\d+/g)?.map(Number) ?? []
  if (object === undefined) sendError(response, 404, "NoSuchKey")
  else if (range === undefined) response.setHeader("etag", '"0"').end(object)
  else if (first >= object.length) sendError(response, 416, "InvalidRange")
  else {
    const part = object.subarray(first, last + 1)
    response.writeHead(206, { "content-range": `bytes ${first}-${first + part.length - 1}/${object.length}` }).end(part)
  }
}

const listing = ({ objects, pageObjects, storedName }: State, query: URLSearchParams): string => {
  const after = query.get("start-after") ?? Buffer.from(query.get("continuation-token") ?? "", "base64").toString()
  const keys = [...objects.keys()]
    .filter((key) => key.startsWith(query.get("prefix") ?? "") && storedName(key) > after)
    .sort((a, b) => (storedName(a) < storedName(b) ? -1 : 1))
  const page = keys.slice(0, pageObjects)
  const isTruncated = page.length < keys.length
  return [
    `<ListBucketResult><EncodingType>url</EncodingType><IsTruncated>${isTruncated}</IsTruncated>`,
    isTruncated
      ? `<NextContinuationToken>${Buffer.from(storedName(page.at(-1)!)).toString("base64")}</NextContinuationToken>`
      : "",
    ...page.map(
      (key) =>
        `<Contents><Key>${encodeURIComponent(key).replaceAll("%20", "+")}</Key><Size>${objects.get(key)!.length}</Size></Contents>`
    ),
    "</ListBucketResult>"
  ].join("")
}
