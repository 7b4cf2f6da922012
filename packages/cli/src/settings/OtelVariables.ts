/**
 * Reads OpenTelemetry's standard `OTEL_*` variables, and combines them with `--otlp-url`.
 *
 * These variables are often set for another program in the same environment. As their specification requires, an
 * unusable value causes a warning and does not fail the start. Messages never include an endpoint or a header, because
 * both may contain credentials.
 *
 * @see https://opentelemetry.io/docs/specs/otel/protocol/exporter/
 */

import type { Env } from "@chronik-effect/platform/input/Values.ts"
import type { OtlpSettings, OtlpTarget } from "@chronik-effect/server/config/OtlpSettings.ts"
import type { Resolution } from "./Resolution.ts"

type Signal = "TRACES" | "METRICS"

const PERIOD_MS = 5_000
const TIMEOUT_MS = 10_000
const PERIOD_VARIABLES = { TRACES: "OTEL_BSP_SCHEDULE_DELAY", METRICS: "OTEL_METRIC_EXPORT_INTERVAL" } as const
const HEADER = /^[\w!#$%&'*+.^`|~-]+=[\t\x20-\x7e]*$/

/** Returns undefined if the text contains an invalid percent escape. */
function percentDecoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text)
  } catch (error) {
    if (error instanceof URIError) return undefined
    throw error
  }
}

/** The `OTEL_*` variables that are set, and which of them have been read. */
class Variables {
  readonly unread: Set<string>
  readonly warnings = new Set<string>()
  readonly #env: Env

  constructor(env: Env) {
    this.#env = env
    this.unread = new Set(Object.keys(env).filter((name) => name.startsWith("OTEL_") && env[name]?.trim()))
  }

  text(name: string): string | undefined {
    this.unread.delete(name)
    return this.#env[name]?.trim() || undefined
  }

  /** Returns the name of the signal-specific exporter variable if it is set, otherwise the name of the common one. */
  option(signal: Signal, option: string): string {
    const [own, common] = [`OTEL_EXPORTER_OTLP_${signal}_${option}`, `OTEL_EXPORTER_OTLP_${option}`]
    this.unread.delete(common)
    return this.text(own) === undefined ? common : own
  }

  ignore(name: string, expected: string): undefined {
    this.warnings.add(`The variable ${name} is ignored: ${expected}.`)
    return undefined
  }

  choice<A extends string>(name: string, choices: ReadonlyArray<A>): A | undefined {
    const text = this.text(name)?.toLowerCase()
    if (text === undefined) return undefined
    return choices.find((one) => one === text) ?? this.ignore(name, `use ${choices.join(" or ")}`)
  }

  millis(name: string): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    return /^[1-9]\d{0,8}$/.test(text) ? Number(text) : this.ignore(name, "use a positive number of milliseconds")
  }

  /** Parses percent-encoded `key=value,key=value` pairs. */
  pairs(name: string, isValid: (pair: string) => boolean = () => true): ReadonlyArray<readonly [string, string]> {
    const pairs: Array<readonly [string, string]> = []
    for (const part of (this.text(name) ?? "").split(",").filter((one) => one.trim() !== "")) {
      const [key, value] = (/^([^=]+)=(.*)$/s.exec(part)?.slice(1) ?? []).map((text) => percentDecoded(text.trim()))
      if (key === undefined || value === undefined || !isValid(`${key}=${value}`)) {
        return this.ignore(name, "use key=value,key=value with percent-encoded values") ?? []
      }
      pairs.push([key, value])
    }
    return pairs
  }
}

/** Returns the endpoint that the variables set for a signal, unless they disable the signal. */
function endpointOf(signal: Signal, variables: Variables): URL | undefined {
  const name = variables.option(signal, "ENDPOINT")
  const text = variables.text(name)
  if (text === undefined || variables.text("OTEL_SDK_DISABLED")?.toLowerCase() === "true") return undefined
  if (variables.text(variables.option(signal, "PROTOCOL"))?.toLowerCase() === "grpc") {
    return variables.ignore(name, "OTLP over gRPC is not supported; use http/protobuf and the collector's HTTP port")
  }
  const url = URL.parse(text)
  if (url === null || !/^https?:$/.test(url.protocol)) return variables.ignore(name, "use an http:// or https:// URL")
  return name.includes(signal) ? url : withPath(url, signal)
}

function withPath(url: URL, signal: Signal): URL {
  url.pathname = `${url.pathname.replace(/\/+$/, "")}/v1/${signal.toLowerCase()}`
  return url
}

/** Removes the credentials from the URL and returns them as a header. */
function extractCredentials(url: URL): ReadonlyArray<readonly [string, string]> {
  if (url.username === "" && url.password === "") return []
  const pair = [url.username, url.password].map((part) => percentDecoded(part) ?? part).join(":")
  url.username = ""
  url.password = ""
  return [["authorization", `Basic ${Buffer.from(pair).toString("base64")}`]]
}

function targetOf(signal: Signal, variables: Variables, { draft, problems }: Resolution): OtlpTarget | undefined {
  const exporters = variables.text(`OTEL_${signal}_EXPORTER`)?.toLowerCase() ?? "otlp"
  if (!exporters.split(/\s*,\s*/).includes("otlp")) return undefined
  const url = draft.otlpUrl === undefined ? endpointOf(signal, variables) : withPath(new URL(draft.otlpUrl), signal)
  if (url === undefined) return undefined
  for (const option of url.protocol === "https:" ? ["CERTIFICATE", "CLIENT_CERTIFICATE", "CLIENT_KEY"] : []) {
    const name = variables.option(signal, option)
    const problem = `The variable ${name} is not supported: remove it. Trust the collector's CA with NODE_EXTRA_CA_CERTS, and authenticate with OTEL_EXPORTER_OTLP_HEADERS.`
    if (variables.text(name) !== undefined && !problems.includes(problem)) problems.push(problem)
  }
  const given = variables.pairs(variables.option(signal, "HEADERS"), (pair) => HEADER.test(pair))
  const headers = [...given.map(([name, value]) => [name.toLowerCase(), value] as const), ...extractCredentials(url)]
  return {
    url: url.href,
    headers: Object.fromEntries(headers),
    protocol: variables.choice(variables.option(signal, "PROTOCOL"), ["http/json", "http/protobuf"]) ?? "http/protobuf",
    gzip: variables.choice(variables.option(signal, "COMPRESSION"), ["gzip", "none"]) === "gzip",
    timeoutMs: variables.millis(variables.option(signal, "TIMEOUT")) ?? TIMEOUT_MS,
    periodMs: variables.millis(PERIOD_VARIABLES[signal]) ?? PERIOD_MS
  }
}

/** Sets `draft.otlp` if any signal is exported, and hides the credentials in `draft.otlpUrl`. */
export function applyOtelVariables(env: Env, resolution: Resolution): void {
  const { draft, warnings } = resolution
  const variables = new Variables(env)
  const [traces, metrics] = [targetOf("TRACES", variables, resolution), targetOf("METRICS", variables, resolution)]
  if (draft.otlpUrl !== undefined) draft.otlpUrl = draft.otlpUrl.replace(/\/\/[^/]*@/, "//(hidden)@")
  if (traces !== undefined || metrics !== undefined) {
    const name = variables.text("OTEL_SERVICE_NAME")
    const resource: OtlpSettings["resource"] = {
      ...Object.fromEntries(variables.pairs("OTEL_RESOURCE_ATTRIBUTES")),
      ...(name === undefined ? {} : { "service.name": name })
    }
    draft.otlp = { traces, metrics, resource }
    const unread = [...variables.unread]
    if (unread.length > 0) warnings.push(`These variables have no effect on this node: ${unread.join(", ")}.`)
  }
  warnings.push(...variables.warnings)
}
