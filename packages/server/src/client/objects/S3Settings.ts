/** The address and the credentials of a bucket, from its URL and the AWS variables. No file or metadata service is read. */
import { Redacted, Result } from "effect"
import { type BucketLocation, endpointProblem, regionProblem } from "./Location.ts"

export interface Credentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string
}

export interface S3Settings extends BucketLocation {
  readonly region: string
  readonly credentials: Redacted.Redacted<Credentials>
  /** The first attempt's time without progress. It doubles after each timeout. */
  readonly stallMs: number
  /** The longest delay before the first retry. It doubles with each retry. */
  readonly backoffMs: number
}

const OTHER_SOURCES = [
  "AWS_PROFILE",
  "AWS_SHARED_CREDENTIALS_FILE",
  "AWS_ROLE_ARN",
  "AWS_WEB_IDENTITY_TOKEN_FILE",
  "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
  "AWS_CONTAINER_CREDENTIALS_FULL_URI"
]
const KEYS = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]

/** The URL overrides the variables. As in the AWS CLI, keys override a profile or a role. */
export const s3Settings = (
  location: BucketLocation,
  environment: Readonly<Record<string, string | undefined>>
): Result.Result<S3Settings, string> => {
  // A secret that comes from a file often ends with a line break.
  const read = (name: string | undefined): string | undefined => environment[name ?? ""]?.trim() || undefined
  const [accessKeyId, secretAccessKey] = KEYS.map(read)
  if (accessKeyId === undefined || secretAccessKey === undefined) {
    const other = OTHER_SOURCES.find(read)
    return Result.fail(
      `The bucket ${location.bucket} needs an access key. Set ${KEYS.filter((name) => !read(name)).join(" and ")}. ` +
        `IAM roles and profiles are not supported${other === undefined ? "" : `, so ${other} has no effect`}.`
    )
  }
  const malformed = ["AWS_ACCESS_KEY_ID", "AWS_SESSION_TOKEN"].find((name) => /[^ -~]/.test(read(name) ?? ""))
  if (malformed !== undefined) return Result.fail(`${malformed} must be one line of ASCII characters.`)
  if (location.bucket.endsWith("--x-s3")) {
    return Result.fail("Directory buckets do not list their objects in order. Use a general purpose bucket.")
  }
  const endpointName = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"].find(read)
  const regionName = ["AWS_REGION", "AWS_DEFAULT_REGION"].find(read)
  const endpoint = location.endpoint ?? read(endpointName)
  const region = location.region ?? read(regionName) ?? "us-east-1"
  const problem =
    (endpoint && endpointName && endpointProblem(endpoint, endpointName)) ??
    (regionName && regionProblem(region, regionName))
  if (problem !== undefined) return Result.fail(problem)
  const sessionToken = read("AWS_SESSION_TOKEN")
  const credentials = Redacted.make({ accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) })
  return Result.succeed({ ...location, endpoint, region, credentials, stallMs: 10_000, backoffMs: 200 })
}

/** Returns the URL of the bucket. Amazon's certificates do not cover a bucket name with a dot. */
export const bucketUrl = ({ bucket, endpoint }: BucketLocation, region: string): URL => {
  if (endpoint !== undefined) return new URL(`${endpoint.replace(/\/+$/, "")}/${bucket}`)
  const host = `s3.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`
  return new URL(/^(?!xn--)[a-z\d-]{3,63}$/.test(bucket) ? `https://${bucket}.${host}` : `https://${host}/${bucket}`)
}
