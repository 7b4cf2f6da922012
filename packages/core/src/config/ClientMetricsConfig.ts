/**
 * The configuration of a client metrics subscription (resource type 16, KIP-714).
 *
 * Subscriptions are stored and described so that management tools can read back what they wrote. The broker collects no
 * telemetry and does not advertise the telemetry APIs to clients.
 */
import {
  type ConfigDefinition,
  define,
  definitionTable,
  displayText,
  KAFKA,
  listElements,
  noEffect
} from "./ConfigDefinition.ts"

const SELECTORS: ReadonlySet<string> = new Set([
  "client_instance_id",
  "client_id",
  "client_software_name",
  "client_software_version",
  "client_source_address",
  "client_source_port"
])

const INTERVAL_MS_MIN = 100
const INTERVAL_MS_MAX = 3_600_000

/** All client metrics config definitions, keyed and sorted by name. */
export const CLIENT_METRICS_CONFIGS: ReadonlyMap<string, ConfigDefinition> = definitionTable([
  define("interval.ms", "int", 300_000, noEffect("In Kafka, it sets how often clients push their metrics."), {
    ...KAFKA,
    mutability: "cluster-wide"
  }),
  define("match", "list", "", noEffect("In Kafka, it selects the clients that push metrics, as selector=pattern."), {
    ...KAFKA,
    mutability: "cluster-wide"
  }),
  define("metrics", "list", "", noEffect("In Kafka, it lists the prefixes of the metrics to push, or * for all."), {
    ...KAFKA,
    mutability: "cluster-wide"
  })
])

export interface ClientMetricsProblem {
  /** Kafka reports a bad selector as an invalid config, and every other problem as an invalid request. */
  readonly kind: "request" | "config"
  readonly message: string
}

/**
 * Returns why these values are invalid for a subscription, or undefined if they are valid. If there are several
 * problems, returns the one that Kafka finds first.
 */
export const clientMetricsProblem = (values: ReadonlyMap<string, string>): ClientMetricsProblem | undefined => {
  const unknown = [...values.keys()].find((name) => !CLIENT_METRICS_CONFIGS.has(name))
  if (unknown !== undefined) {
    return { kind: "request", message: `Unknown client metrics configuration: ${displayText(unknown)}` }
  }
  const interval = values.get("interval.ms")
  if (interval !== undefined && !isInterval(interval.trim())) {
    return {
      kind: "request",
      message: `Invalid value ${displayText(interval)} for interval.ms, interval must be between ${INTERVAL_MS_MIN} and ${INTERVAL_MS_MAX} (1 hour)`
    }
  }
  const invalidSelector = listElements(values.get("match") ?? "").find((element) => !isSelector(element))
  return invalidSelector === undefined
    ? undefined
    : { kind: "config", message: `Illegal client matching pattern: ${displayText(invalidSelector)}` }
}

const isInterval = (text: string): boolean =>
  /^\+?\d{1,9}$/.test(text) && Number(text) >= INTERVAL_MS_MIN && Number(text) <= INTERVAL_MS_MAX

/** Whether the element has the form `selector=pattern`. The pattern is never used, so it is not compiled. */
const isSelector = (element: string): boolean => {
  const at = element.indexOf("=")
  return at > 0 && at < element.length - 1 && SELECTORS.has(element.slice(0, at).trim())
}
