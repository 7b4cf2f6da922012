/** Renders the admin API reference from the client's type declarations and the server's RPC groups. */
import { AdminRpcs, AdminViews } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { CALLS } from "../../packages/cli/src/admin/promises.ts"
import { read } from "../tidy/Documents.ts"
import { block, code, page, table } from "./markdown.ts"

const DECLARATIONS = "packages/cli/src/admin/AdminApi.ts"
const COMMENT = String.raw`/\*\*((?:(?!\*/)[\s\S])*)\*/\n`

/** Returns a doc comment's text as Markdown, with each paragraph and list item on one line. */
const commentText = (comment: string): string =>
  comment
    .replace(/^ *\* ?/gm, "")
    .trim()
    .replace(/(?<!\n)\n(?![\n-]) */g, " ")

/** Returns the doc comment that directly precedes `declaration` in a source file. */
export function commentOf(path: string, declaration: string): string {
  const comment = new RegExp(COMMENT + declaration).exec(read(path))?.[1]
  if (comment === undefined) throw new Error(`${path} has no doc comment before "${declaration}". Add one.`)
  return commentText(comment)
}

/** Removes the `readonly` modifiers and the `| undefined` of optional fields, which only make the types longer. */
const simplified = (types: string): string => types.replaceAll("readonly ", "").replace(/\s+\| undefined/g, "")

const tagOf = (name: string): string => name.charAt(0).toUpperCase() + name.slice(1)

function route(name: string): string {
  if (!AdminRpcs.requests.has(tagOf(name))) throw new Error(`The admin port has no route for the call ${name}.`)
  return `${AdminViews.requests.has(tagOf(name)) ? "GET or POST" : "POST"} ${code(`/api/${tagOf(name)}`)}`
}

function calls(source: string): ReadonlyArray<{ readonly name: string; readonly doc: string; readonly type: string }> {
  const body = /^export interface AdminApi \{\n([\s\S]*?)^\}/m.exec(source)![1]!
  const members = new RegExp(String.raw`^ {2}${COMMENT} {2}readonly (\w+): ([\s\S]*?)(?=^ {2}/\*\*|(?![\s\S]))`, "gm")
  const found = Array.from(body.matchAll(members), ([, doc, name, type]) => ({
    name: name!,
    doc: commentText(doc!),
    type: simplified(type!.trim().replace(/^ {2}/gm, ""))
  }))
  const missing = Object.keys(CALLS).filter((name) => !found.some((call) => call.name === name))
  if (missing.length > 0) throw new Error(`Add a doc comment to these calls in ${DECLARATIONS}: ${missing.join(", ")}.`)
  return found
}

export function adminApiPage(): string {
  const source = read(DECLARATIONS)
  const all = calls(source)
  const types = source.slice(
    source.indexOf("export "),
    source.lastIndexOf("/**", source.indexOf("export interface AdminApi"))
  )
  return page(
    "Admin API reference",
    "This page lists the [calls](#calls), [errors](#errors), [event kinds](#event-kinds) and [types](#types) of the admin API. For examples and authentication, see [Admin API](../admin.md).",
    "The signatures describe the client that `connectAdmin()` from `chronik-effect/admin/promises` returns. The Effect client in `chronik-effect/admin` has the same calls.",
    "Over HTTP, send a call's argument as the JSON body of a POST request. Read-only calls also accept GET with query parameters. A call that returns an `AsyncIterable` responds with NDJSON: one item per line, with blank lines as keep-alives.",
    "## Calls",
    table(
      ["Call", "HTTP route"],
      all.map(({ name }) => [`[${name}](#${name.toLowerCase()})`, route(name)])
    ),
    ...all.flatMap(({ name, doc, type }) => [
      `### ${name}`,
      doc,
      block("ts", `${name}: ${type}`),
      `HTTP: ${route(name)}`
    ]),
    "## Errors",
    'A failed call rejects with an `AdminError`, which has a `_tag` and a `message`. Over HTTP, the response has an error status and the body `{"_tag": ..., "message": ...}`. If a stream fails after it has started, its last line is `{"failed": ...}` with the same two fields.',
    commentOf(DECLARATIONS, "export type AdminErrorTag"),
    "## Event kinds",
    commentOf("packages/core/src/admin/EventRpcs.ts", "export const EVENT_KINDS"),
    "## Types",
    block(
      "ts",
      simplified(types)
        .replace(/^export /gm, "")
        .trim()
    )
  )
}
