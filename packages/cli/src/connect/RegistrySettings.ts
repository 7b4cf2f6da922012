/**
 * The schema registry's URL and credentials, from flags, variables or the `--command-config` file, and the rule for
 * sending credentials to a registry that a broker has named.
 */

import { basicAuthorization, parseRegistryUrls } from "@chronik-effect/client/registry/HttpTransport.ts"
import { passwordHeader } from "@chronik-effect/core/security/PasswordHeader.ts"
import { readPasswordFile, readText } from "@chronik-effect/platform/input/InputFiles.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { Parsed } from "../args/Command.ts"
import { promptPassword } from "../args/Prompt.ts"
import { type ClientAccess, clientConfigOf, given, passwordLogin } from "./ClientAccess.ts"

export interface RegistrySettings {
  /** Undefined means that the broker is asked. */
  readonly urls: ReadonlyArray<URL> | undefined
  /** The value of the Authorization header. */
  readonly authorization: string | undefined
}

const setting = (parsed: Parsed, name: string): string | undefined =>
  given(parsed, `schema-registry-${name}`, `CHRONIK_SCHEMA_REGISTRY_${name.toUpperCase().replaceAll("-", "_")}`)

function bearerAuthorization(token: string): string {
  if (/^[!-~]+$/.test(token.trim())) return `Bearer ${token.trim()}`
  throw usage("The schema registry's token must be one line of ASCII text without spaces.")
}

/** Reads the flags `--PREFIX-user`, `--PREFIX-password-file` and `--PREFIX-token-file`. */
export async function authorizationOf(
  prefix: string,
  read: (name: string) => string | undefined
): Promise<string | undefined> {
  const [user, passwordFile, tokenFile] = ["user", "password-file", "token-file"].map(read)
  if (user !== undefined && tokenFile !== undefined) {
    throw usage(`--${prefix}-user cannot be combined with --${prefix}-token-file.`)
  }
  if (passwordFile !== undefined && (user === undefined || user.includes(":"))) {
    throw usage(`--${prefix}-password-file requires --${prefix}-user with only a name.`)
  }
  if (tokenFile !== undefined) return bearerAuthorization(readText(tokenFile, "token file"))
  if (user === undefined) return undefined
  if (user.includes(":")) return basicAuthorization(user)
  const password =
    passwordFile === undefined
      ? await promptPassword(`Schema registry password for ${user}`, `Use --${prefix}-password-file.`)
      : readPasswordFile(passwordFile)
  return basicAuthorization(`${user}:${password}`)
}

export function authorizationIn(properties: ReadonlyMap<string, string>): string | undefined {
  const property = (name: string) => properties.get(name) || properties.get(`schema.registry.${name}`)
  const [userInfo, token] = [property("basic.auth.user.info"), property("bearer.auth.token")]
  return userInfo ? basicAuthorization(userInfo) : token ? bearerAuthorization(token) : undefined
}

/** Whether the registry's user has no password yet, so that `registrySettingsOf` would ask for it. */
export const lacksRegistryPassword = (parsed: Parsed): boolean =>
  setting(parsed, "user")?.includes(":") === false && setting(parsed, "password-file") === undefined

export async function registrySettingsOf(parsed: Parsed): Promise<RegistrySettings> {
  const { properties } = clientConfigOf(parsed)
  const inFile = properties.get("schema.registry.url") || undefined
  const text = setting(parsed, "url") ?? inFile
  const urls = text === undefined ? undefined : parseRegistryUrls(text)
  // The text is not quoted, because it may contain a password.
  if (text !== undefined && urls === undefined) {
    throw usage("The schema registry's URL must start with http:// or https://, such as http://127.0.0.1:8081.")
  }
  // The file's credentials belong to the file's registry.
  const fileApplies = inFile === undefined || inFile === text
  const authorization =
    (await authorizationOf("schema-registry", (name) => setting(parsed, name))) ??
    (fileApplies ? authorizationIn(properties) : undefined)
  return { urls, authorization }
}

const LOOPBACK = /^(127(\.\d{1,3}){3}|localhost|::1)$/

export const isLoopbackHost = (host: string): boolean => LOOPBACK.test(host)

const hostOf = ({ hostname }: URL): string => hostname.replace(/^\[|\]$/g, "")

export const isOnHost = (url: URL, host: string): boolean =>
  hostOf(url) === host.toLowerCase() || (LOOPBACK.test(hostOf(url)) && LOOPBACK.test(host))

/**
 * Returns the credentials for a registry that the broker at `brokerHost` has named: the registry's own, or else the Kafka
 * login. They stay on the broker's host, and cross a network unencrypted only if the Kafka password does so anyway.
 */
export function discoveredAuthorization(
  urls: ReadonlyArray<URL>,
  brokerHost: string,
  own: string | undefined,
  access: ClientAccess
): string | undefined {
  const login = passwordLogin(access)
  const isExposed = own === undefined && login?.mechanism === "PLAIN" && access.tls === undefined
  const isTrusted = (url: URL) =>
    isOnHost(url, brokerHost) && (url.protocol === "https:" || LOOPBACK.test(hostOf(url)) || isExposed)
  return urls.every(isTrusted) ? (own ?? (login && passwordHeader(login.user, login.password))) : undefined
}
