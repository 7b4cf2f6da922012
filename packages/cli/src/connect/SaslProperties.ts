/** Reads the login of a Kafka client properties file, under the names of Java's client and of librdkafka. */
import { fileURLToPath } from "node:url"
import { isExtension } from "@chronik-effect/client/connection/BearerToken.ts"
import type { ClientLogin } from "@chronik-effect/client/connection/ClientLogin.ts"
import { clientJaasOptions } from "@chronik-effect/core/config/Jaas.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Option from "effect/Option"
import { type Extensions, type TokenSource, tokenEndpoint, tokenFile } from "./TokenSources.ts"

/** Returns a property's value, and marks the property as used. */
export type Take = (name: string) => string | undefined

export interface SaslProperties {
  /** The mechanism for a password. */
  readonly mechanism?: string | undefined
  readonly extensions?: Extensions
  /** Throws if the file has no complete login. That is no error if a flag replaces the login. */
  readonly credentials: () => ClientLogin | TokenSource
}

type Jaas = ReadonlyMap<string, string>

const OAUTH = "sasl.oauthbearer"
const ENDPOINT = `${OAUTH}.token.endpoint.url`
const JAAS_OPTION = /^(clientId|clientSecret|scope|extension_.*)$/
/** The command does the work of these classes itself. */
const HANDLERS = ["sasl.login.callback.handler.class", "sasl.client.callback.handler.class", `${OAUTH}.method`]
const MSK_SIGNER = `python3 -c 'from aws_msk_iam_sasl_signer import MSKAuthTokenProvider as p; print(p.generate_auth_token(\\"REGION\\")[0])'`

/** `dashes` starts the cluster's flags: `--` or `--from-`. */
export function saslIn(path: string, dashes: string, take: Take): SaslProperties {
  const jaas = clientJaasOptions(take("sasl.jaas.config") ?? "")
  const hasJaasLogin = jaas.has("username") && jaas.has("password")
  const mechanism = (take("sasl.mechanism") || (hasJaasLogin ? undefined : take("sasl.mechanisms")))?.toUpperCase()
  if (!hasJaasLogin && (mechanism === "OAUTHBEARER" || mechanism === "AWS_MSK_IAM"))
    return oauthIn(path, dashes, take, jaas, mechanism)
  const [user, password] = ["username", "password"].map((name) => jaas.get(name) ?? take(`sasl.${name}`))
  const credentials = (): ClientLogin => {
    if (user !== undefined && password !== undefined)
      return { user, password, mechanism, token: jaas.get("tokenauth")?.toLowerCase() === "true" }
    throw usage(
      mechanism === "GSSAPI"
        ? `${path} uses Kerberos (GSSAPI), which is not supported. Use a listener with SCRAM, PLAIN, OAUTHBEARER or client certificates.`
        : `${path} uses SASL, but its sasl.jaas.config lacks a username or password. Add them, or pass ${dashes}user. For tokens, set sasl.mechanism=OAUTHBEARER.`
    )
  }
  return { mechanism, credentials }
}

function oauthIn(path: string, dashes: string, take: Take, jaas: Jaas, mechanism: string): SaslProperties {
  const isMsk = /MSK_IAM|\.msk\.auth\./.test([mechanism, ...HANDLERS.map(take)].join())
  const client = (part: string): string | undefined =>
    take(`${OAUTH}.client.credentials.client.${part}`) || take(`${OAUTH}.client.${part}`)
  const [id, secret] = [client("id") || jaas.get("clientId"), client("secret") || jaas.get("clientSecret")]
  const [endpoint, scope] = [take(ENDPOINT), take(`${OAUTH}.scope`) || jaas.get("scope")]
  const encode = take(`${OAUTH}.header.urlencode`)?.toLowerCase() === "true" ? encodeURIComponent : String
  const unused = [...jaas.keys()].filter((name) => !JAAS_OPTION.test(name))
  if (unused.length > 0) warn(`These options of sasl.jaas.config in ${path} have no effect: ${unused.join(", ")}.`)
  const instead = `or pass ${dashes}token-file or ${dashes}token-command.`
  const credentials = (): TokenSource => {
    if (!endpoint && isMsk)
      throw usage([
        `${path} uses Amazon MSK's IAM plugin for Java, which this command cannot run.`,
        'Keep the file, run "pip install aws-msk-iam-sasl-signer-python", and add this flag with the region of the cluster:',
        `  ${dashes}token-command "${MSK_SIGNER}"`
      ])
    if (!endpoint) throw usage(`${path} does not say where its tokens come from. Set ${ENDPOINT}, ${instead}`)
    const file = Option.liftThrowable(fileURLToPath)(endpoint)
    if (Option.isSome(file)) return tokenFile(file.value)
    const url = URL.parse(endpoint)
    if (url === null || !/^https?:$/.test(url.protocol))
      throw usage(`${ENDPOINT} in ${path} must start with https://, http:// or file:///.`)
    if (!id || !secret)
      throw usage(
        `The token endpoint in ${path} needs clientId and clientSecret in sasl.jaas.config. Add them, ${instead}`
      )
    if (url.protocol === "http:" && !/^(localhost|127(\.\d+){3}|\[::1\])$/.test(url.hostname))
      warn(`The client secret in ${path} goes to ${url.origin} in clear text. Use an https:// URL.`)
    return tokenEndpoint(url, `${encode(id.trim())}:${encode(secret.trim())}`, scope?.trim())
  }
  return { credentials, extensions: extensionsIn(path, jaas, take(`${OAUTH}.extensions`) ?? "") }
}

function extensionsIn(path: string, jaas: Jaas, list: string): Extensions {
  const pairs = [...jaas]
    .flatMap(([name, value]) => (name.startsWith("extension_") ? `${name.slice("extension_".length)}=${value}` : []))
    .concat(list.split(",").filter((pair) => pair.trim() !== ""))
    .map((pair): [string, string] => {
      const [name = "", value = ""] = pair.trim().split(/=(.*)/s)
      return [name, value]
    })
  if (pairs.every(isExtension)) return Object.fromEntries(pairs)
  throw usage(`Each SASL extension in ${path} needs a name of letters (except "auth") and a value in ASCII.`)
}
