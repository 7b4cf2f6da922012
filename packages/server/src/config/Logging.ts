/**
 * The format and level of a node's log. Log lines go to stderr, because stdout is reserved for a command's output.
 * A program that embeds the node can receive the lines instead.
 *
 * The level can change at run time, so each line checks `LogLevels` instead of Effect's fixed minimum level.
 */

import * as Cause from "effect/Cause"
import * as Context from "effect/Context"
import * as Layer from "effect/Layer"
import * as Logger from "effect/Logger"
import * as References from "effect/References"
import * as Tracer from "effect/Tracer"
import { contextOf } from "../observe/NodeTracer.ts"
import type { LogLine, Observer } from "../observe/Observer.ts"
import { LogLevels, make } from "./LogLevels.ts"
import type { LogFormat, LogLevel } from "./NodeConfig.ts"
import type { DevCluster } from "./NodeSettings.ts"

const logger = (format: LogFormat): Logger.Logger<unknown, void> => {
  switch (format) {
    case "pretty":
      return Logger.consolePretty()
    case "json":
      return Logger.withConsoleError(Logger.formatJson)
    case "logfmt":
      return Logger.withConsoleError(Logger.formatLogFmt)
  }
}

const forwardingLogger = (log: (line: LogLine) => void): Logger.Logger<unknown, void> =>
  Logger.make(({ logLevel, message, cause, fiber }) => {
    if (logLevel === "All" || logLevel === "None") return
    const span = Context.getOrUndefined(fiber.context, Tracer.ParentSpan)
    log({
      level: logLevel,
      message: Array.isArray(message) ? message : [message],
      errors: Cause.prettyErrors(cause),
      annotations: fiber.getRef(References.CurrentLogAnnotations),
      span: span?.sampled === true ? contextOf(span) : undefined
    })
  })

/** Once `crashed` aborts, nothing more is logged, as if the process had been killed. */
export const layerLogging = (
  values: {
    readonly logFormat: LogFormat
    readonly logLevel: LogLevel
    readonly auditsAtEveryLevel?: boolean | undefined
    readonly observer?: Observer | undefined
  },
  crashed?: AbortSignal
): Layer.Layer<LogLevels> => {
  const levels = make(values.logLevel)
  const forward = values.observer?.log
  const lines = forward === undefined ? logger(values.logFormat) : forwardingLogger(forward)
  const wanted = Logger.make<unknown, void>((line) => {
    const isExempt = values.auditsAtEveryLevel && line.fiber.getRef(References.CurrentLogAnnotations).log === "audit"
    if ((isExempt || levels.writes(line.logLevel)) && crashed?.aborted !== true) lines.log(line)
  })
  return Layer.mergeAll(
    Logger.layer([wanted]),
    Layer.succeed(Logger.LogToStderr, true),
    Layer.succeed(References.MinimumLogLevel, "All"),
    Layer.succeed(LogLevels, levels)
  )
}

/** Also passes the warnings and errors of one part of a node to `cluster dev`, whose user does not watch the node's log. */
export const layerDevWarnings = (dev: DevCluster | undefined): Layer.Layer<never> => {
  const warn = dev?.warn
  if (warn === undefined) return Layer.empty
  const shown = forwardingLogger(({ level, message }) => {
    if (level === "Warn" || level === "Error") warn(message.join(" "))
  })
  return Logger.layer([shown], { mergeWithExisting: true })
}
