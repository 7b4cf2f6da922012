/** The address and the credentials of a bucket, from its URL, the AWS variables and the profile, in that order. */

import type { Variables } from "@chronik-effect/platform/http/HttpProxy.ts"
import { Effect, Redacted, Result } from "effect"
import { type AwsProfile, askAws, type Credentials, hasAwsSettings } from "../io/AwsThread.ts"
import { type BucketLocation, endpointProblem, regionProblem } from "./Location.ts"
import { rejected, StoreError } from "./ObjectStore.ts"
import { credentialFailure, warn } from "./S3Failure.ts"

export interface S3Settings extends BucketLocation {
  readonly region: string
  readonly profile: AwsProfile
  /** Undefined for a role or a profile. */
  readonly credentials: Redacted.Redacted<Credentials> | undefined
  readonly variables: Redacted.Redacted<Variables>
  /** The first attempt's time without progress. It doubles after each timeout. */
  readonly stallMs: number
  /** The longest delay before the first retry. It doubles with each retry. */
  readonly backoffMs: number
}

const KEYS = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]
/** These regions share their buckets' names and redirect to each other. GovCloud, China and other stores do not. */
const STANDARD_REGION = /^(us|eu|ap|sa|ca|me|af|il|mx)-[a-z]+-\d$/

export const s3Settings = (
  location: BucketLocation,
  variables: Variables,
  profile: AwsProfile = {}
): Result.Result<S3Settings, string> => {
  // A secret that comes from a file often ends with a line break.
  const read = (name: string | undefined): string | undefined => variables[name ?? ""]?.trim() || undefined
  const missing = KEYS.filter((name) => !read(name))
  if (missing.length === 1) {
    return Result.fail(
      `The bucket ${location.bucket} needs an access key. Set ${missing[0]}, or unset ${KEYS.find(read)} to use a role or a profile.`
    )
  }
  const malformed = ["AWS_ACCESS_KEY_ID", "AWS_SESSION_TOKEN"].find((name) => /[^ -~]/.test(read(name) ?? ""))
  if (malformed !== undefined) return Result.fail(`${malformed} must be one line of ASCII characters.`)
  if (location.bucket.endsWith("--x-s3")) {
    return Result.fail("Directory buckets do not list their objects in order. Use a general purpose bucket.")
  }
  const endpointName = profile.ignoresEndpoints ? undefined : ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"].find(read)
  const regionName = ["AWS_REGION", "AWS_DEFAULT_REGION"].find(read)
  const endpoint = location.endpoint ?? read(endpointName) ?? profile.endpoint
  const region = location.region ?? read(regionName) ?? profile.region ?? "us-east-1"
  const problem =
    (endpoint && endpointProblem(endpoint, endpointName ?? "The profile's endpoint_url")) ??
    regionProblem(region, regionName ?? "The profile's region")
  if (problem !== undefined) return Result.fail(problem)
  const addressing = location.addressing ?? profile.addressing
  if (addressing === "virtual" && !canBeHost({ ...location, endpoint })) {
    return Result.fail(
      "Virtual-hosted addressing needs an endpoint with a host name, and a bucket whose name is valid in DNS. Use addressing=path."
    )
  }
  const [accessKeyId, secretAccessKey, sessionToken] = [...KEYS, "AWS_SESSION_TOKEN"].map(read)
  const credentials =
    accessKeyId && secretAccessKey
      ? Redacted.make({ accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) })
      : undefined
  const address = { ...location, endpoint, region, addressing }
  return Result.succeed({
    ...address,
    profile,
    credentials,
    variables: Redacted.make(variables),
    stallMs: 10_000,
    backoffMs: 200
  })
}

/**
 * Keys in the variables may belong to another store than the profile does. So with keys, nothing applies that could select
 * another store or identity.
 */
const profileForKeys = Effect.fnUntraced(function* (
  location: BucketLocation,
  { endpoint, region }: S3Settings,
  profile: AwsProfile
): Effect.fn.Return<AwsProfile> {
  const skip = (setting: string, advice: string): Effect.Effect<void> =>
    warn(`${setting} does not apply, because AWS_ACCESS_KEY_ID is set. ${advice}`)
  const isAmazon = endpoint === undefined
  const fits = isAmazon && profile.endpoint === undefined && STANDARD_REGION.test(profile.region ?? region)
  if (isAmazon && profile.endpoint !== undefined) {
    yield* skip("The AWS profile's endpoint_url", "Requests go to Amazon S3 unless you set AWS_ENDPOINT_URL.")
  } else if (isAmazon && !fits && location.region === undefined && region === "us-east-1") {
    yield* skip("The AWS profile's region", "Add the parameter region to the bucket's URL.")
  }
  if (profile.ignoresEndpoints && endpoint !== location.endpoint) {
    yield* skip("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "Unset the endpoint's variable instead.")
  }
  if (profile.hasRoleForKeys) yield* skip("The AWS profile's role", "Move the keys to its source_profile.")
  return {
    ...profile,
    region: fits ? profile.region : undefined,
    endpoint: undefined,
    addressing: undefined,
    ignoresEndpoints: false
  }
})

/** Fails if the host has no source of credentials, but not if its source is down. */
export const findS3Settings = Effect.fnUntraced(function* (
  location: BucketLocation,
  variables: Variables
): Effect.fn.Return<S3Settings, StoreError> {
  const settings = yield* Effect.fromResult(Result.mapError(s3Settings(location, variables), rejected))
  const hasKeys = settings.credentials !== undefined
  if (hasKeys && !(yield* hasAwsSettings(variables))) return settings
  const answer = yield* askAws({ needsCredentials: false, region: location.region }, variables)
  const { problem, status = 0, profile = {} } = answer
  if (problem !== undefined && hasKeys)
    yield* warn(`The AWS settings cannot be read (${problem}), so they do not apply.`)
  else if (problem !== undefined && status !== 429 && status < 500) {
    const { reason, text } = credentialFailure(answer)
    return yield* new StoreError({
      reason,
      message: `The bucket ${location.bucket} needs an access key, a profile or a role, but ${text}`
    })
  }
  if (profile.ca?.includes("CERTIFICATE-----") === false) {
    const cause = profile.invalidCa === undefined ? "" : `, but ${profile.invalidCa}`
    const text = `AWS_CA_BUNDLE or the profile's ca_bundle must name a readable file with PEM certificates${cause}.`
    return yield* rejected(text)
  }
  for (const name of profile.unsupported ?? [])
    yield* warn(`The AWS setting ${name} is not supported, and has no effect.`)
  const applied = hasKeys ? yield* profileForKeys(location, settings, profile) : profile
  return yield* Effect.fromResult(Result.mapError(s3Settings(location, variables, applied), rejected))
})

export const fipsProblem = ({ profile, endpoint }: S3Settings, host: string): string | undefined =>
  profile.isFips && endpoint === undefined && !host.includes(".s3-fips.")
    ? "FIPS endpoints need a region in the US or Canada, and virtual-hosted addressing. Name an endpoint, or set AWS_USE_FIPS_ENDPOINT=false."
    : undefined

/** Whether the bucket's name can precede the endpoint's host. No label can precede an IP address. */
export const canBeHost = ({ bucket, endpoint }: BucketLocation): boolean =>
  /^[a-z\d.-]{1,63}$/.test(bucket) && URL.canParse((endpoint ?? "https://s3").replace("://", `://${bucket}.`))

/** Returns the URL of the bucket. Amazon's certificates do not cover a bucket name with a dot. */
export const bucketUrl = (settings: S3Settings, region: string, addressing = settings.addressing): URL => {
  const { bucket, endpoint, profile } = settings
  const domain = region.startsWith("cn-") ? "com.cn" : region.startsWith("eusc-") ? "eu" : "com"
  const isVirtual =
    addressing === "virtual" ||
    (addressing !== "path" && endpoint === undefined && /^(?!xn--)[a-z\d-]{3,63}$/.test(bucket))
  const service = profile.isFips && isVirtual && /^(us|ca)-/.test(region) ? "s3-fips" : "s3"
  const host = `${service}${profile.isDualStack ? ".dualstack" : ""}.${region}.amazonaws.${domain}`
  const base = endpoint?.replace(/\/+$/, "") ?? `https://${host}`
  return new URL(isVirtual ? base.replace("://", `://${bucket}.`) : `${base}/${bucket}`)
}
