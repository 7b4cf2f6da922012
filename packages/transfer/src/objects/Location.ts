/** Parses the location of an object store. No error repeats the input, because it may contain a credential. */
import * as Result from "effect/Result"

export interface BucketLocation {
  readonly _tag: "Bucket"
  readonly bucket: string
  /** Empty, or ends with a slash. */
  readonly prefix: string
  readonly endpoint: string | undefined
  readonly region: string | undefined
  /** `virtual` puts the bucket's name into the host, and `path` into the path. Otherwise, the client chooses. */
  readonly addressing: string | undefined
  /** The server-side encryption that each upload requests. */
  readonly sse: string | undefined
  readonly kmsKeyId: string | undefined
}

export type Location = BucketLocation | { readonly _tag: "Directory"; readonly path: string }

const BUCKET_URL = /^s3:\/\/([^/?]*)([^?]*)(?:\?(.*))?$/is
const USE_VARIABLES = "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead."

/** Whether the text is meant as a URL, even a mistyped one. A drive letter is no scheme. */
export const isUrl = (text: string): boolean =>
  /^[\s"']*([a-z][a-z\d+.-]+(:[a-z]+)*:[\\/]|s3[:;]|s3\/\/|arn:)/i.test(text)

/** Whether a key stays below its store's prefix or directory. */
export const isValidKey = (key: string): boolean =>
  !/[\\\p{Cc}\p{Cs}]/u.test(key) && key.split("/").every((part) => part !== "" && part !== "." && part !== "..")

/** `source` names the setting. */
export const endpointProblem = (text: string, source: string): string | undefined => {
  if (text.includes("@")) return `${source} must not contain credentials. ${USE_VARIABLES}`
  if (/^https?:\/\/[^?#]+$/i.test(text) && URL.canParse(text)) return undefined
  return `${source} must be an HTTP or HTTPS URL without a query, such as https://s3.example.com:9000.`
}

export const regionProblem = (text: string, source: string): string | undefined =>
  /^[\w-]{1,64}$/.test(text) ? undefined : `${source} must be the name of a region, such as eu-west-1.`

const encryptionProblem = (sse: string | undefined, kmsKeyId: string | undefined): string | undefined => {
  if (kmsKeyId !== undefined && (sse === "AES256" || !/^[!-~]{1,2048}$/.test(kmsKeyId))) {
    return "The parameter sse-kms-key-id must be the ID or the ARN of a KMS key, and does not work with sse=AES256."
  }
  if (sse === undefined || /^(AES256|aws:kms(:dsse)?)$/.test(sse)) return undefined
  return "The parameter sse must be AES256, aws:kms or aws:kms:dsse."
}

/** Fails with one or more whole sentences. A valid location contains no credential. */
export const parseLocation = (text: string): Result.Result<Location, string> => {
  if (text.trim() === "") return Result.fail("The location is empty. Use s3://BUCKET/PREFIX or a directory.")
  if (!isUrl(text)) return Result.succeed({ _tag: "Directory", path: text })
  const [, bucket, path = "", query] = BUCKET_URL.exec(text.trim()) ?? []
  if (bucket === undefined) {
    return Result.fail(
      "The URL must start with s3://. Use s3://BUCKET/PREFIX, with ?endpoint=https://HOST for a store other than Amazon S3, or the path of a directory."
    )
  }
  if (/[:@]/.test(bucket) && text.includes("@")) {
    return Result.fail(`The URL must not contain credentials. ${USE_VARIABLES}`)
  }
  if (!/^[a-z\d][\w.-]{0,254}$/i.test(bucket)) {
    return Result.fail(
      "The URL has no valid bucket name. To name a server, use s3://BUCKET/PREFIX?endpoint=https://HOST:PORT."
    )
  }
  const parts = path.split("/").filter((part) => part !== "")
  if (!parts.every(isValidKey) || /&\w+=/.test(path)) {
    return Result.fail(
      'The prefix must not contain ".", "..", a backslash or a control character. Parameters follow a "?".'
    )
  }
  const parameters = Object.fromEntries(new URLSearchParams(query))
  const {
    endpoint,
    region,
    addressing,
    "sse-kms-key-id": kmsKeyId,
    sse = kmsKeyId && "aws:kms",
    ...others
  } = parameters
  if (Object.keys(others).length > 0) {
    return Result.fail(
      "The URL accepts only the parameters endpoint, region, addressing, sse and sse-kms-key-id. Credentials go in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."
    )
  }
  const problem =
    (endpoint === undefined ? undefined : endpointProblem(endpoint, "The endpoint")) ??
    (region === undefined ? undefined : regionProblem(region, "The region")) ??
    (/^(path|virtual)$/.test(addressing ?? "path") ? undefined : "The parameter addressing must be path or virtual.") ??
    encryptionProblem(sse, kmsKeyId)
  if (problem !== undefined) return Result.fail(problem)
  const prefix = parts.map((part) => `${part}/`).join("")
  return Result.succeed({ _tag: "Bucket", bucket, prefix, endpoint, region, addressing, sse, kmsKeyId })
}
