/** Classifies the failures of S3 requests, and explains them. */
import { connectionProblem } from "@chronik-effect/platform/net/NetClient.ts"
import { Effect, Logger } from "effect"
import type { AwsAnswer, Credentials } from "../io/AwsThread.ts"
import type { StoreError } from "./ObjectStore.ts"
import { textOf } from "./S3Xml.ts"

export interface S3Failure {
  /** Only `unavailable` is retried. */
  readonly reason: StoreError["reason"]
  readonly code: string
  /** Present if the store has responded with an error. */
  readonly status?: number
  /** Ends a sentence, and adds advice. */
  readonly text: string
}

/** Keeps the warning out of a command's result. */
export const warn = (message: string): Effect.Effect<void> =>
  Effect.provideService(Effect.logWarning(message), Logger.LogToStderr, true)

const CHECK_STORE = "Check the store and the network."
const CHECK_ENDPOINT = "Check that the endpoint is the address of an S3 API."
const CHECK_ROLE = "Check that the credentials of the profile or the role are current, and are meant for this endpoint."
const FREE_SPACE = "Free some space in the store, or raise its quota."
const QUOTED_CHARACTERS_MAX = 300

/** Codes that are worth a retry with any status. The last three mean that the body was damaged on its way. */
const TRANSIENT =
  /^(InternalError|SlowDown|ServiceUnavailable|RequestTimeout|OperationAborted|ConditionalRequestConflict|IncompleteBody|(Bad|Invalid)Digest|XAmzContent\w+Mismatch)$/
/** Amazon S3 passes these on from KMS with the status 400. */
const THROTTLED =
  /^(KMS\.)?(Throttl\w+|(RequestThrottled|TooManyRequests|RequestLimitExceeded|KMSInternal|DependencyTimeout|KeyUnavailable)(Exception)?)$/
const BAD_CREDENTIALS = /^InvalidAccessKeyId|^SignatureDoesNotMatch|Token/
/** How stores such as Alibaba's and Tencent's reject a bucket's name in the path. */
export const NEEDS_VIRTUAL_HOST =
  /^(SecondLevelDomainForbidden|PathStyleDomainForbidden|VirtualHostDomainRequired|InvalidPathAccess|PathStyleRequestNotAllowed)$/

const ADVICE: ReadonlyArray<readonly [code: RegExp, advice: string]> = [
  [/^NoSuchBucket/, "Create the bucket, or correct its name."],
  [
    /^InvalidAccessKeyId/,
    "Check AWS_ACCESS_KEY_ID. A store other than Amazon S3 also needs AWS_ENDPOINT_URL. GovCloud and China need AWS_REGION."
  ],
  [/^SignatureDoesNotMatch/, "Check AWS_SECRET_ACCESS_KEY."],
  [/Token/, "Renew the credentials and AWS_SESSION_TOKEN, and restart."],
  [/^RequestTimeTooSkewed/, "Correct this host's clock."],
  [
    /Redirect|^AuthorizationHeaderMalformed|^IllegalLocation/,
    "Set AWS_REGION and the endpoint to those of the bucket."
  ],
  [
    /^InvalidObjectState/,
    "The object is in a cold storage class. Restore it, copy it onto itself in the class STANDARD, and exclude the prefix from lifecycle transitions."
  ],
  [NEEDS_VIRTUAL_HOST, "Use an endpoint with a host name, and the parameter addressing=virtual."],
  [/Quota|StorageFull/, FREE_SPACE]
]

const adviceFor = (status: number, code: string, xml: string): string => {
  if (status === 507) return FREE_SPACE
  if (status === 413)
    return "Raise the limit on request bodies in the store or its proxy, such as client_max_body_size in nginx."
  if (/\bkms\b/i.test(`${code} ${textOf(xml, "Message")}`)) {
    return "Check that the KMS key exists and is enabled, and allow kms:GenerateDataKey and kms:Decrypt on it."
  }
  // Without s3:ListBucket, Amazon S3 also responds with 403 for a missing key.
  if (status === 401 || status === 403 || code === "AccessDenied") {
    return "Check the credentials, and allow them s3:ListBucket and s3:GetObject. Writing also needs s3:PutObject and s3:DeleteObject, and the URL parameter sse if a policy demands encryption."
  }
  return CHECK_ENDPOINT
}

/** A store or a proxy may echo the request's headers. */
const quote = (text: string, credentials: Credentials): string =>
  Object.values(credentials)
    .flatMap((secret: string) => [secret, encodeURIComponent(secret)])
    .sort((a, b) => b.length - a.length)
    .reduce((rest, secret) => rest.replaceAll(secret, "***"), text)
    .replace(/[\w+/=%]{40,}/g, "***")
    .replace(/[\s\p{C}]+/gu, " ")
    .slice(0, QUOTED_CHARACTERS_MAX)
    .replace(/\.$/, "")

/** `xml` is an error document, or any other body. */
export const responseFailure = (
  status: number,
  xml: string,
  credentials: Credentials,
  areRenewed: boolean
): S3Failure => {
  const code = textOf(xml, "Code") ?? ""
  const said = quote([code, textOf(xml, "Message")].filter(Boolean).join(": "), credentials)
  const known =
    areRenewed && BAD_CREDENTIALS.test(code) ? CHECK_ROLE : ADVICE.find(([pattern]) => pattern.test(code))?.[1]
  const isBusy = status === 408 || status === 429 || (status >= 500 && status !== 501 && status !== 507)
  const isTransient = TRANSIENT.test(code) || THROTTLED.test(code) || (isBusy && known === undefined)
  const advice = isTransient ? CHECK_STORE : (known ?? adviceFor(status, code, xml))
  return {
    reason: isTransient ? "unavailable" : "rejected",
    code: status === 501 ? "NotImplemented" : code,
    status,
    text: `HTTP ${status}${said === "" ? "" : ` (${said})`}. ${advice}`
  }
}

export const invalidResponse = (problem: string): S3Failure => ({
  reason: "unavailable",
  code: "",
  text: `the response ${problem}. ${CHECK_ENDPOINT}`
})

export const transferFailure = (code: string): S3Failure => {
  const rejected = (text: string): S3Failure => ({ reason: "rejected", code, text })
  if (code === "oversized") return rejected(`the response is too large. ${CHECK_ENDPOINT}`)
  if (code === "proxy-407") return rejected("the proxy needs a valid user and password in its URL (HTTP 407).")
  if (code.startsWith("proxy-")) {
    const text = `the proxy responded with HTTP ${code.slice(6)}.`
    return /429|5..$/.test(code) ? { reason: "unavailable", code, text } : rejected(text)
  }
  if (/CERT|UNABLE_TO_VERIFY/.test(code)) {
    return rejected(`${connectionProblem(code)} To trust a private CA, set NODE_EXTRA_CA_CERTS or AWS_CA_BUNDLE.`)
  }
  if (/^EPROTO$|WRONG_VERSION|PACKET_LENGTH/.test(code)) {
    return rejected("the TLS handshake failed. If the store does not use TLS, start its endpoint with http://.")
  }
  const problem = code === "ECONNRESET" || code === "EPIPE" ? "the connection was closed." : connectionProblem(code)
  return { reason: "unavailable", code, text: `${problem} ${CHECK_STORE}` }
}

const SET_KEYS = "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or give the host or the pod a role."

const SOURCES: Readonly<Record<AwsAnswer["source"], readonly [failed: string, advice: string]>> = {
  profile: [
    "the AWS profile failed",
    'Test it with "aws sts get-caller-identity". An SSO profile may need "aws sso login", and mfa_serial is not supported.'
  ],
  webIdentity: [
    "the role in AWS_ROLE_ARN cannot be assumed",
    "Check AWS_WEB_IDENTITY_TOKEN_FILE, the role's trust policy, and the network or the proxy to STS."
  ],
  container: [
    "the container's credential endpoint failed",
    "Check the ECS task role, or the Pod Identity agent and association."
  ],
  instance: ["the EC2 metadata service provided no role", `${SET_KEYS} A container on EC2 needs a hop limit of 2.`],
  none: ["none was found", SET_KEYS],
  missingProfile: [
    "the profile in AWS_PROFILE cannot be used",
    "Add it to ~/.aws/config, and let this user read that file."
  ],
  missingServices: ["the profile's services section cannot be used", "Add it to ~/.aws/config."],
  missingFile: ["an AWS config file cannot be read", "Let this user read it, or unset the variable."],
  missingRole: ["AWS_WEB_IDENTITY_TOKEN_FILE cannot be used", "Set AWS_ROLE_ARN too."],
  invalidFile: ["an AWS config file cannot be decoded", "Save it as UTF-8."],
  thread: ["the AWS credential provider did not finish", "Check the profile's credential_process, and the network."]
}

/** A source that may recover on its own is `unavailable`. */
export const credentialFailure = ({ source, problem = "", code = "" }: AwsAnswer): S3Failure => {
  const [failed, advice] = SOURCES[source]
  const isFinal = /^(none|missing|invalid)/.test(source) || /AccessDenied|Unauthorized/.test(code)

  return { reason: isFinal ? "rejected" : "unavailable", code, text: `${failed} (${problem}). ${advice}` }
}
