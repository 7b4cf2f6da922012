/**
 * Signs, sends and retries the requests for one bucket. Every request is idempotent. The client
 * learns the bucket's region, its addressing style and the store's time from a rejection.
 */

import type { Transferred } from "@chronik-effect/platform/http/HttpPool.ts"
import aws4 from "aws4"
import { Clock, DateTime, Duration, Effect, Random, Result, Schedule } from "effect"
import type { Credentials } from "../io/AwsThread.ts"
import { OBJECT_BYTES_MAX } from "../io/ObjectFiles.ts"
import { regionProblem } from "./Location.ts"
import type { CredentialSource } from "./S3Credentials.ts"
import { NEEDS_VIRTUAL_HOST, responseFailure, type S3Failure, warn } from "./S3Failure.ts"
import type { Route } from "./S3Route.ts"
import { bucketUrl, canBeHost, fipsProblem, type S3Settings } from "./S3Settings.ts"
import { textOf } from "./S3Xml.ts"

const ATTEMPTS_MAX = 5
const TIMEOUTS_MAX = 3
/** A page has up to 10,000 keys of up to 1,024 bytes. */
const XML_BYTES_MAX = 16 * 1024 * 1024
/** Amazon S3 tolerates 15 minutes, and some stores only 5. */
const SKEW_MS_MAX = 4 * 60_000
/** The codes for credentials that have expired, or were rotated or revoked. */
const STALE = /Token|^(InvalidAccessKeyId|SignatureDoesNotMatch|AccessDenied)$/

export interface S3Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE"
  /** Relative to the prefix. Absent in a request for the bucket. */
  readonly key?: string
  readonly query?: Readonly<Record<string, string>>
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: ReadonlyArray<Uint8Array>
}

/** Returns undefined if the response is an error document. */
export type Decode<A> = (
  response: Transferred,
  failureOf: (xml: string) => S3Failure
) => Result.Result<A, S3Failure> | undefined

const encode = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`)

export class S3Client {
  readonly #settings: S3Settings
  readonly #route: Route
  readonly #credentials: CredentialSource
  #region: string
  #addressing: string | undefined
  #skewMs = 0
  #hasWarned = false

  constructor(settings: S3Settings, route: Route, credentials: CredentialSource) {
    this.#settings = settings
    this.#route = route
    this.#credentials = credentials
    this.#region = settings.region
    this.#addressing = settings.addressing
  }

  get url(): URL {
    return bucketUrl(this.#settings, this.#region, this.#addressing)
  }

  send<A>(request: S3Request, decode: Decode<A>): Effect.Effect<A, S3Failure> {
    return Effect.suspend(() => {
      let [timeouts, learned] = [0, ""]
      const hasLearnedMore = (): boolean => learned !== this.#learned
      const once = Schedule.CurrentMetadata.use(({ attempt: retries }) => {
        learned = this.#learned
        return this.#attempt(request, decode, retries > 0, this.#settings.stallMs * 2 ** timeouts)
      })
      const schedule = Schedule.exponential(this.#settings.backoffMs).pipe(
        Schedule.setInputType<S3Failure>(),
        Schedule.upTo({ times: ATTEMPTS_MAX - 1 }),
        Schedule.while(({ input }) => input.code !== "timeout" || ++timeouts < TIMEOUTS_MAX),
        Schedule.while(({ input }) => input.reason === "unavailable" || hasLearnedMore()),
        Schedule.modifyDelay(({ duration }) =>
          hasLearnedMore() ? Effect.succeed(0) : Random.nextBetween(0, Duration.toMillis(duration))
        )
      )
      return Effect.retry(once, schedule)
    })
  }

  /** What rejections can correct. After a correction, a request is repeated at once. */
  get #learned(): string {
    return `${this.#region} ${this.#addressing} ${this.#skewMs}`
  }

  /** Sends the request once more if the store rejects the credentials, and their source has others. */
  #attempt<A>(request: S3Request, decode: Decode<A>, isRetry: boolean, stallMs: number): Effect.Effect<A, S3Failure> {
    return Effect.gen({ self: this }, function* (this: S3Client) {
      for (let mayReplace = true; ; mayReplace = false) {
        const credentials = yield* this.#credentials.current
        const response = yield* this.#transfer(request, credentials, isRetry, stallMs)
        const failureOf = (xml: string): S3Failure =>
          responseFailure(response.status, xml, credentials, this.#settings.credentials === undefined)
        const result =
          decode(response, failureOf) ?? Result.fail(failureOf(response.body.toString("utf8", 0, XML_BYTES_MAX)))
        const isStale = mayReplace && Result.isFailure(result) && STALE.test(result.failure.code)
        if (!isStale || !(yield* this.#credentials.replace(credentials))) return yield* Effect.fromResult(result)
      }
    })
  }

  #transfer(
    request: S3Request,
    credentials: Credentials,
    isRetry: boolean,
    stallMs: number
  ): Effect.Effect<Transferred, S3Failure> {
    return Effect.gen({ self: this }, function* (this: S3Client) {
      const { method, key, body = [] } = request
      const { origin, host, pathname } = this.url
      // The store can name a region without FIPS endpoints, so the settings alone do not show this.
      const problem = fipsProblem(this.#settings, host)
      if (problem !== undefined && this.#settings.credentials === undefined) {
        return yield* Effect.fail<S3Failure>({ reason: "rejected", code: "", text: problem })
      }
      if (problem !== undefined && !this.#hasWarned) {
        this.#hasWarned = true
        yield* warn(`Requests go to ${origin}, because ${problem}`)
      }
      const { prefix } = this.#settings
      const resource =
        key === undefined
          ? pathname
          : `${pathname.replace(/\/$/, "")}/${(prefix + key).split("/").map(encode).join("/")}`
      const query = Object.entries(request.query ?? {}).map(([name, value]) => `${name}=${encode(value)}`)
      const path = query.length === 0 ? resource : `${resource}?${query.join("&")}`
      const bytes = body.reduce((sum, { length }) => sum + length, 0)
      const now = DateTime.makeUnsafe((yield* Clock.currentTimeMillis) + this.#skewMs)
      const unsigned = {
        ...request.headers,
        "x-amz-date": DateTime.formatIso(now).replace(/[:-]|\.\d+/g, ""),
        // The signature covers the body's checksum instead.
        ...(request.body && { "content-length": bytes, "x-amz-content-sha256": "UNSIGNED-PAYLOAD" }),
        // A store that rejects an upload may reset the connection, which hides its reason.
        ...(isRetry && bytes > 0 && { expect: "100-continue" })
      }
      const { headers = {} } = aws4.sign(
        { service: "s3", region: this.#region, host, method, path, headers: unsigned },
        credentials
      )
      const responseBytesMax = (status: number): number =>
        method === "GET" && key !== undefined && status < 300 ? OBJECT_BYTES_MAX : XML_BYTES_MAX
      // Large slices save CPU time, and small ones show the progress of a slow link.
      const sliceBytes = (isRetry || bytes === 0 ? 256 : 1024) * 1024
      const response = yield* this.#route({
        origin,
        path,
        method,
        headers,
        body,
        sliceBytes,
        stallMs,
        responseBytesMax
      })
      if (response.status >= 300 && response.status <= 403) this.#learn(response, yield* Clock.currentTimeMillis)
      return response
    })
  }

  #learn({ headers, body }: Transferred, nowMs: number): void {
    const region = String(headers["x-amz-bucket-region"] ?? textOf(body.toString(), "Region") ?? "")
    if (regionProblem(region, "") === undefined) this.#region = region
    const needsHost = NEEDS_VIRTUAL_HOST.test(textOf(body.toString(), "Code") ?? "")
    if (needsHost && this.#addressing !== "path" && canBeHost(this.#settings)) this.#addressing = "virtual"
    const skewMs = Date.parse(headers.date ?? "") - nowMs
    if (Math.abs(skewMs - this.#skewMs) > SKEW_MS_MAX) this.#skewMs = skewMs
  }
}
