/** Definitions of the broker configs for the schema registry. Apache Kafka has none of them. */
import { booleanOf, type ConfigDefinition, define, OWN } from "./ConfigDefinition.ts"

export const REGISTRY_PORT_DEFAULT = 8081

/** Splits a list of URLs. Compose files often give only `host:port`, which means HTTP. */
export const registryUrlsIn = (text: string): ReadonlyArray<string> =>
  text.split(",").map((url) => url.trim().replace(/^[\w.-]+:\d+$/, "http://$&"))

const urlProblem = (text: string): string | undefined =>
  text === "" || registryUrlsIn(text).every((url) => /^https?:\/\/[^\s@?#/]+(\/[^\s?#]*)?$/.test(url))
    ? undefined
    : "Expected an http:// or https:// URL without a query. Put credentials into schema.registry.basic.auth.user.info"

export const REGISTRY_CONFIGS: ReadonlyArray<ConfigDefinition> = [
  define("schema.registry.enable", "boolean", false, "Whether this node runs the built-in schema registry.", OWN),
  define(
    "schema.registry.port",
    "int",
    REGISTRY_PORT_DEFAULT,
    "The port of the built-in schema registry. 0 picks a free port.",
    { ...OWN, min: 0, max: 65_535 }
  ),
  define(
    "schema.registry.listener.name",
    "string",
    null,
    "The listener whose host, TLS settings and users the built-in schema registry shares. Defaults to the first listener that requires a login, or else the first one.",
    OWN
  ),
  define(
    "schema.registry.url",
    "string",
    null,
    "The schema registry with which the command line, the admin API and the console decode records. If the node runs " +
      "the built-in registry, this is the address that it advertises.",
    { ...OWN, check: urlProblem }
  ),
  define(
    "schema.registry.basic.auth.user.info",
    "password",
    null,
    "The user:password with which this node authenticates to an external schema registry.",
    OWN
  )
]

/** Reports the registry's settings that would have no effect. `listeners` is undefined if they are not valid. */
export const checkRegistry = (
  values: ReadonlyMap<string, string>,
  listeners: ReadonlyArray<{ readonly name: string }> | undefined,
  report: (name: string, message: string) => void
): void => {
  const isEnabled = booleanOf(values.get("schema.registry.enable") ?? "false")
  for (const name of ["schema.registry.port", "schema.registry.listener.name"]) {
    if (isEnabled || !values.get(name)) continue
    report(
      name,
      `${name} is set, but the schema registry is not enabled. Pass --schema-registry, set schema.registry.enable=true, or remove it.`
    )
  }
  const [key, userInfo] = ["schema.registry.listener.name", "schema.registry.basic.auth.user.info"]
  const names = listeners?.map(({ name }) => name)
  if (values.get(key) && names?.includes(values.get(key)!.toUpperCase()) === false) {
    report(key, `${key} names a listener that this node does not have. Use one of ${names.join(", ")}.`)
  }
  if (values.get(userInfo) && (isEnabled || !values.get("schema.registry.url"))) {
    report(userInfo, `${userInfo} is only for an external registry at schema.registry.url. Remove it.`)
  }
}
