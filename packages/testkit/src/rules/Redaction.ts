/** Removes passwords, keys and tokens from decoded messages before they enter the request log. */
import type { ApiName } from "@chronik-effect/core/protocol/ApiNames.ts"

const SECRET_CONFIG = /password|secret|jaas|\.key$/i

const SECRET_APIS: ReadonlySet<ApiName> = new Set([
  "SaslHandshake",
  "SaslAuthenticate",
  "CreateDelegationToken",
  "RenewDelegationToken",
  "ExpireDelegationToken",
  "DescribeDelegationToken",
  "AlterUserScramCredentials",
  "AlterConfigs",
  "IncrementalAlterConfigs"
])

/** Whether the API's requests or responses may hold secrets. */
export const hasSecrets = (api: ApiName): boolean => SECRET_APIS.has(api)

const redact = (value: unknown): unknown => {
  if (typeof value !== "object" || value === null) return value
  if (ArrayBuffer.isView(value)) return new Uint8Array(0)
  if (Array.isArray(value)) return value.map(redact)
  const copy = Object.fromEntries(Object.entries(value).map(([name, field]) => [name, redact(field)]))
  return typeof copy.value === "string" && SECRET_CONFIG.test(String(copy.name)) ? { ...copy, value: "[hidden]" } : copy
}

/** Returns the message without secrets. In these APIs, all byte fields are secret. The copy has the same shape. */
export const redacted = <A>(api: ApiName, message: A): A => (hasSecrets(api) ? (redact(message) as A) : message)
