/**
 * Logs the changes that a handler makes (`Changes.ts`), with their outcomes.
 *
 * The log names every item of a request that may have changed something. Any other request gets a single line.
 */
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import type { Audit } from "../../access/Audit.ts"
import type { AnyHandler } from "../request/Handler.ts"
import { changeOf, isFrequentChange, linesOf, type TopicName } from "./Changes.ts"

/** Returns the error code of each item of a response. */
function codesIn(part: object): ReadonlyArray<number> {
  if ("errorCode" in part && part.errorCode) return [Number(part.errorCode)]
  const items = Object.values(part).filter(Array.isArray).flat()
  const codes = items.flatMap((item) => (typeof item === "object" && item !== null ? codesIn(item) : []))
  return codes.length > 0 ? codes : [ErrorCode.NONE]
}

/** How much of a request has taken effect. */
type Extent = "preview" | "all" | "some" | "unknown" | "none"

/** `codes` is undefined if the handler has ended without a response. */
function extentOf(codes: ReadonlyArray<number> | undefined, isPreview: boolean): Extent {
  if (isPreview) return "preview"
  if (codes === undefined) return "unknown"
  if (codes.every((code) => code === ErrorCode.NONE)) return "all"
  if (codes.includes(ErrorCode.NONE)) return "some"
  // A change that has timed out can still be committed.
  return codes.includes(ErrorCode.REQUEST_TIMED_OUT) ? "unknown" : "none"
}

function outcomeOf(codes: ReadonlyArray<number> | undefined, extent: Extent): string {
  if (codes === undefined) return "interrupted"
  const error = codes.find((code) => code !== ErrorCode.NONE)
  if (error === undefined) return extent === "preview" ? "validated only" : "done"
  // This is how a coordinator says that it is ending a transaction.
  if (error === ErrorCode.CONCURRENT_TRANSACTIONS) return "in progress"
  if (extent === "preview") return `${errorName(error)}, validated only`
  return extent === "some" ? `${errorName(error)}, partly done` : errorName(error)
}

export const withAudit = (handler: AnyHandler, audit: Audit, topicName: TopicName): AnyHandler => {
  const { api, handle } = handler
  const change = changeOf(api.key)
  if (change === undefined) return handler
  const { key, name } = api.reportedAs ?? api
  return {
    ...handler,
    handle: (request, context) => {
      // Describe the request now, before its bytes are released.
      const about = change.about(request, topicName)
      if (about === undefined) return handle(request, context)
      return Effect.onExit(handle(request, context), (exit) =>
        Effect.sync(() => {
          const codes = exit._tag === "Success" ? codesIn(exit.value as object) : undefined
          const extent = extentOf(codes, change.isPreview(request))
          const outcome = outcomeOf(codes, extent)
          // A client without permissions must not be able to fill the log with one request.
          const mayHaveChanged = extent !== "preview" && extent !== "none"
          for (const what of linesOf(about, mayHaveChanged))
            audit.logChange(context, name, what, outcome, isFrequentChange(key, context.clientId))
        })
      )
    }
  }
}
