/** The program of `AwsThread.ts`. Its variables and its global agent are its own. */
import { subscribe } from "node:diagnostics_channel"
import { once } from "node:events"
import http, { type IncomingMessage } from "node:http"
import { stringify } from "node:querystring"
import { parentPort, workerData } from "node:worker_threads"
import { fromIni } from "@aws-sdk/credential-provider-ini"
import { defaultProvider } from "@aws-sdk/credential-provider-node"
import { makeConnections } from "@chronik-effect/platform/http/HttpConnections.ts"
import { proxyFor } from "@chronik-effect/platform/http/HttpProxy.ts"
import type { HttpRequest } from "@smithy/core/protocols"
import { profileOf, readSections } from "./AwsProfile.ts"
import type { AwsAnswer, AwsQuestion } from "./AwsThread.ts"

const REQUEST_MS = 10_000
/** A host outside EC2 waits twice this long to learn that it has no role. */
const INSTANCE_REQUEST_MS = 1_000
const CREDENTIAL_SETTING = /^(aws_access_key_id|role_arn|credential_process|sso_account_id|login_session)$/

const question: AwsQuestion = workerData
const variables = process.env
if (variables.AWS_DEFAULT_PROFILE) variables.AWS_PROFILE ??= variables.AWS_DEFAULT_PROFILE
const { sections, unreadable, invalid } = await readSections(variables)
const profileName = variables.AWS_PROFILE ?? "default"
const settings = sections[profileName] ?? (profileName === "default" ? {} : undefined)
const services = settings?.services === undefined ? {} : sections[`services.${settings.services}`]
const profile = profileOf(variables, settings, services)
// The providers for metadata services use this agent, to which NODE_USE_ENV_PROXY would give a proxy.
http.globalAgent = new http.Agent()

type Failure = Pick<AwsAnswer, "problem" | "code" | "status">

/** The provider chain replaces the errors of metadata services with a general one, so the requests are observed. */
let first: Failure | undefined
subscribe("http.client.response.finish", (message) => {
  const { statusCode = 0 } = (message as { response: IncomingMessage }).response
  if (statusCode >= 300) first ??= { problem: `HTTP ${statusCode}`, status: statusCode }
})
subscribe("http.client.request.error", (message) => {
  const { code = "ECONNRESET" } = (message as { error: NodeJS.ErrnoException }).error
  first ??= code === "ECONNRESET" ? { problem: "no response", code: "timeout" } : { problem: code, code }
})

/** Sends the requests to STS and IAM Identity Center. */
const requestHandler = {
  handle: async ({ protocol, hostname, port, path, query, method, headers, body }: HttpRequest) => {
    const origin = `${protocol}//${hostname}${port ? `:${port}` : ""}`
    const proxy = proxyFor(origin, variables)
    if (proxy && !proxy.url) throw Object.assign(new Error(), { code: `invalid ${proxy.variable}` })
    const target = [path, stringify(query)].filter(Boolean).join("?")
    const request = makeConnections(profile.ca)
      .request({ origin, path: target, method, headers, proxy: proxy?.url })
      .end(body)
    const [response] = await once(request, "response", { signal: AbortSignal.timeout(REQUEST_MS) })
    return { response: { statusCode: response.statusCode, headers: response.headers, body: response } }
  }
}

/** Follows the order of the provider chain. */
const sourceOf = (settings: object): AwsAnswer["source"] => {
  if (Object.keys(settings).some((name) => CREDENTIAL_SETTING.test(name))) return "profile"
  if (variables.AWS_WEB_IDENTITY_TOKEN_FILE && variables.AWS_ROLE_ARN) return "webIdentity"
  if (variables.AWS_CONTAINER_CREDENTIALS_RELATIVE_URI || variables.AWS_CONTAINER_CREDENTIALS_FULL_URI)
    return "container"
  if (variables.AWS_WEB_IDENTITY_TOKEN_FILE) return "missingRole"
  return (variables.AWS_EC2_METADATA_DISABLED ?? "false") === "false" ? "instance" : "none"
}

const failureOf = ({ name, code = name }: NodeJS.ErrnoException): Failure => {
  if (name === "AbortError") return { problem: "timeout", code: "timeout" }
  const isTelling = /^[a-z][\w ]{2,35}$/i.test(code) && !/^(\w*Provider|Type|Syntax)?Error$/.test(code)
  const problem = [...new Set([first?.problem, isTelling && code])].filter(Boolean).join(", ")
  return { ...first, problem: problem || "no valid credentials", ...(isTelling && { code }) }
}

const fetchFrom = async (source: AwsAnswer["source"]): Promise<Partial<AwsAnswer>> => {
  const region = variables.AWS_REGION?.trim() ?? question.region ?? profile.region
  // After a profile has failed, the chain would continue with another identity.
  const provider = (source === "profile" ? fromIni : defaultProvider)({
    timeout: source === "instance" ? INSTANCE_REQUEST_MS : REQUEST_MS / 2,
    maxRetries: 0,
    clientConfig: { requestHandler, maxAttempts: 1 },
    parentClientConfig: { requestHandler, ...(region && { region }) }
  })
  const { accessKeyId, secretAccessKey, sessionToken, expiration } = await provider()
  const credentials = { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) }
  return Object.values(credentials).every((value) => typeof value === "string" && /^[ -~]+$/.test(value))
    ? { credentials, expiresAtMs: expiration?.getTime() || undefined }
    : { problem: "malformed credentials" }
}

const answer = async (): Promise<AwsAnswer> => {
  // Without the file, the chain would continue with another identity.
  if (invalid !== undefined) return { source: "invalidFile", problem: invalid }
  // With keys, only the settings are needed.
  if (variables.AWS_ACCESS_KEY_ID && !question.needsCredentials) return { source: "none" }
  if (unreadable !== undefined) return { source: "missingFile", problem: unreadable }
  if (settings === undefined) return { source: "missingProfile", problem: "not found" }
  if (services === undefined) return { source: "missingServices", problem: "not found" }
  const source = sourceOf(settings)
  if (source === "missingRole") return { source, problem: "no role" }
  if (source === "none") return { source, problem: "AWS_EC2_METADATA_DISABLED is set" }
  if (source !== "instance" && !question.needsCredentials) return { source }
  return { source, ...(await fetchFrom(source).catch(failureOf)) }
}

parentPort!.postMessage({ ...(await answer()), profile })
