/** Passes the broker's log lines to the loggers of the embedding program. */

import type { LogLevel as NodeLogLevel } from "@chronik-effect/server/config/NodeSettings.ts"
import type { LogLine } from "@chronik-effect/server/observe/Observer.ts"
import * as Cause from "effect/Cause"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Logger from "effect/Logger"
import * as References from "effect/References"
import * as Tracer from "effect/Tracer"
import { makeFailureReport } from "./FailureReport.ts"
import { spanOf } from "./Spans.ts"

const LEVELS = {
  All: "trace",
  Trace: "trace",
  Debug: "debug",
  Info: "info",
  Warn: "warn",
  Error: "error",
  Fatal: "fatal",
  None: "none"
} as const

/** Returns the program's minimum log level, as the broker names it. */
export const logLevelOf = (context: Context.Context<never>): NodeLogLevel =>
  LEVELS[Context.get(context, References.MinimumLogLevel)]

/** Returns undefined if the program has no logger of its own. */
export const makeLog = (context: Context.Context<never>, broker: string): ((line: LogLine) => void) | undefined => {
  const defaults = Context.get(Context.empty(), Logger.CurrentLoggers)
  if ([...Context.get(context, Logger.CurrentLoggers)].every((logger) => defaults.has(logger))) return undefined
  const report = makeFailureReport(broker, "Logger")
  // The broker applies the level itself. Its lines do not belong to the span in which the layer was built.
  const run = Effect.runForkWith(
    context.pipe(Context.omit(Tracer.ParentSpan), Context.add(References.MinimumLogLevel, "All"))
  )
  return ({ level, message, errors, annotations, span }) => {
    const cause = Cause.fromReasons(errors.map((error) => Cause.makeFailReason(error)))
    const log = Effect.annotateLogs(Effect.logWithLevel(level)(...message, cause), {
      ...annotations,
      "chronik.broker": broker
    })
    run(span === undefined ? log : Effect.provideService(log, Tracer.ParentSpan, spanOf(span))).addObserver((exit) => {
      if (Exit.isFailure(exit)) report(Cause.squash(exit.cause))
    })
  }
}
