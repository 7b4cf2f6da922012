/**
 * Uploads objects with a checksum that the store is known to check. CRC-32C costs almost nothing, but SeaweedFS ignores it, and
 * R2 and Google Cloud Storage may reject it. So a store other than Amazon S3 gets Content-MD5 until it has noticed a wrong CRC.
 */

import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { pacedMd5 } from "@chronik-effect/platform/crypto/Secret.ts"
import type { Transferred } from "@chronik-effect/platform/http/HttpPool.ts"
import { Effect, Result } from "effect"
import type { Checksums } from "./ObjectStore.ts"
import type { Decode, S3Client } from "./S3Client.ts"
import { invalidResponse, type S3Failure, warn } from "./S3Failure.ts"
import type { S3Settings } from "./S3Settings.ts"
import { textOf } from "./S3Xml.ts"

/** For smaller objects, MD5 is too cheap to justify a probe. */
const PROBE_BYTES_MIN = 1024 * 1024
const CRC = "x-amz-checksum-crc32c"
const ENCRYPTION = "x-amz-server-side-encryption"

const DAMAGED: S3Failure = {
  reason: "unavailable",
  code: "",
  text: "the stored object differs from the upload. Check the store and the network."
}
const WRONG_CRC: S3Failure = { reason: "rejected", code: "", text: "the store noticed the wrong checksum." }

type Chunks = ReadonlyArray<Uint8Array>
type Headers = Readonly<Record<string, string>>
type Receipt = Transferred["headers"]

const base64 = (hex: string): string => Buffer.from(hex, "hex").toString("base64")

export const md5Header = (hex: string): Headers => ({ "content-md5": base64(hex) })

/** A bucket with Object Lock requires the name of the algorithm too. */
const crcHeaders = (checksum: number): Headers => ({
  "x-amz-sdk-checksum-algorithm": "CRC32C",
  [CRC]: base64((checksum >>> 0).toString(16).padStart(8, "0"))
})

const decodePut: Decode<Receipt> = ({ status, headers, body }) => {
  if (status !== 200 || body.includes("<Error")) return undefined
  return headers.etag === undefined ? Result.fail(invalidResponse("has no ETag")) : Result.succeed(headers)
}

/** A rejection that may be about the MD5 proves nothing, because the probe itself may have been damaged. */
const decodeProbe: Decode<Receipt> = (response, failureOf) => {
  const [code = "", message = ""] = ["Code", "Message"].map((name) => textOf(response.body.toString(), name))
  if (!/Digest$|Mismatch$/.test(code)) return decodePut(response, failureOf)
  const namesCrc = /ChecksumMismatch|crc/i.test(code + message) && !/md5/i.test(message)
  return Result.fail(namesCrc ? WRONG_CRC : { ...DAMAGED, reason: "rejected" })
}

export class S3Upload {
  readonly #client: S3Client
  readonly #encryption: Headers
  #checksum: "unknown" | "md5" | "crc"
  #isEtagMd5 = true
  #hasWarned = false

  constructor(client: S3Client, { endpoint, sse, kmsKeyId }: S3Settings) {
    this.#client = client
    this.#checksum = endpoint === undefined ? "crc" : "unknown"
    this.#encryption = {
      ...(sse && { [ENCRYPTION]: sse }),
      ...(kmsKeyId && { [`${ENCRYPTION}-aws-kms-key-id`]: kmsKeyId })
    }
  }

  put(key: string, body: Chunks, known: Checksums | undefined): Effect.Effect<void, S3Failure> {
    const crc = (): number => known?.crc32c ?? body.reduce((sum, chunk) => crc32c(chunk, 0, chunk.length, sum), 0)
    return Effect.gen({ self: this }, function* (this: S3Upload) {
      if (this.#checksum === "crc") return void (yield* this.#send(key, body, crcHeaders(crc())))
      const md5 = yield* known?.md5 ?? pacedMd5(body)
      if (this.#checksum === "unknown" && body.reduce((sum, { length }) => sum + length, 0) >= PROBE_BYTES_MIN) {
        this.#checksum = "md5"
        // The probe is the upload itself, with the right MD5, so it leaves nothing to delete.
        const probe = yield* Effect.result(
          this.#send(key, body, { ...md5Header(md5), ...crcHeaders(~crc()) }, decodeProbe)
        )
        if (Result.isFailure(probe) && probe.failure === WRONG_CRC) {
          // The store must also accept the right CRC. If it does not, the upload below reports any lasting failure.
          if (yield* Effect.isSuccess(this.#send(key, body, crcHeaders(crc())))) {
            this.#checksum = "crc"
            return
          }
        }
        // A store that has kept the wrong CRC would serve it to other clients, so it gets the object again.
        if (Result.isSuccess(probe) && !(CRC in probe.success)) return yield* this.#confirm(key, md5, probe.success)
      }
      yield* this.#confirm(key, md5, yield* this.#send(key, body, md5Header(md5)))
    }).pipe(Effect.retry({ times: 2, while: (failure) => failure === DAMAGED }))
  }

  #send(key: string, body: Chunks, checksums: Headers, decode = decodePut): Effect.Effect<Receipt, S3Failure> {
    const headers = { ...this.#encryption, ...checksums }
    return Effect.tap(this.#client.send({ method: "PUT", key, headers, body }, decode), (receipt) => {
      if (!(ENCRYPTION in headers) || ENCRYPTION in receipt || this.#hasWarned) return Effect.void
      this.#hasWarned = true
      return warn(
        `${this.#client.url.origin} does not confirm the parameter sse, so the objects may be unencrypted. Check the store's encryption settings.`
      )
    })
  }

  /** Covers a store that ignores Content-MD5 too. An ETag need not be the MD5, so the stored bytes decide. */
  #confirm(key: string, md5: string, receipt: Receipt): Effect.Effect<void, S3Failure> {
    const etag = /^"?([\da-f]{32})"?$/.exec(receipt.etag?.toLowerCase() ?? "")?.[1] ?? md5
    if (etag === md5 || !this.#isEtagMd5 || receipt[ENCRYPTION]?.includes("kms")) return Effect.void
    return Effect.gen({ self: this }, function* (this: S3Upload) {
      const stored = yield* this.#client.send({ method: "GET", key }, ({ status, body }) =>
        status === 200 ? Result.succeed(body) : undefined
      )
      if ((yield* pacedMd5([stored])) !== md5) return yield* Effect.fail(DAMAGED)
      this.#isEtagMd5 = false
    })
  }
}
