/**
 * Renders a broker's process events (ready, stopping, stopped) in its log format, so that a JSON log contains only JSON
 * lines. The server writes all other log lines.
 */
import type { LogFormat } from "@chronik-effect/server/config/NodeConfig.ts"

export interface ProcessEvent {
  /** A single word, for programs. */
  readonly message: string
  readonly level: "INFO" | "WARN" | "ERROR"
  /** The text for people. The pretty format prints nothing else. */
  readonly sentence: string
  readonly fields?: object
}

export function renderEvent(format: LogFormat, event: ProcessEvent, now: Date): string {
  if (format === "pretty") return event.sentence
  const { message, level, sentence: text, fields } = event
  const record = { message, level, timestamp: now.toISOString(), sentence: text, ...fields }
  return format === "json" ? JSON.stringify(record) : logfmt(record)
}

const logfmt = (record: object, prefix = ""): string =>
  Object.entries(record)
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) =>
      typeof value === "object" && value !== null
        ? logfmt(value, `${prefix}${key}.`)
        : `${prefix}${key}=${/[\s"=]/.test(String(value)) ? JSON.stringify(String(value)) : value}`
    )
    .join(" ")
