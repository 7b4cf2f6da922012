/** Reads a page of the manual as a list of steps. CONTRIBUTING.md describes the markers. */
import type { Shown } from "./Shape.ts"

export interface Command {
  readonly kind: "command"
  readonly line: number
  readonly language: string
  readonly text: string
  /** Any of `setup`, `background`, `fails` and `eventually`. */
  readonly markers: ReadonlySet<string>
  readonly output?: Shown | undefined
}

export type Step =
  | Command
  | { readonly kind: "file"; readonly line: number; readonly name: string; readonly text: string }
  | { readonly kind: "stop" | "not run"; readonly line: number }
  | { readonly kind: "mistake"; readonly line: number; readonly message: string }

interface Block {
  readonly line: number
  readonly language: string
  readonly text: string
  readonly markers: ReadonlyMap<string, string>
}

/** Whether this runner checks the page, given as a path in the repository. */
export const isGuide = (page: string): boolean =>
  /^docs\/(testing\/)?(?!README\.|evidence\.|performance\.|troubleshooting\.)[^/]+$/.test(page)

const PART = /^( *)```(\w*).*\n([\s\S]*?)^\1```$|^ *<!--\s*([\s\S]*?)\s*-->/gm
/** `file` belongs to test/tidy/Documents.ts. */
const MARKER = /^(background|fails|eventually|stop)$|^(not run|varies|setup|setup background|file):\s+(\S[\s\S]*)$/
const FILE_NAME = /^(?:\/\/|#) ((?:[\w-]+\/)*[\w.-]*\.\w+)\n/

const mistake = (line: number, message: string): Step => ({ kind: "mistake", line, message })

function addBlock(steps: Array<Step>, { line, language, text, markers }: Block): void {
  const name = FILE_NAME.exec(text)?.[1]
  const last = steps.at(-1)
  const isOutput = name === undefined && language === "text"
  const runs = name === undefined && ["sh", "js", "ts"].includes(language)
  const unused = [...markers.keys()].find((marker) => (marker === "varies" ? !isOutput : !runs))
  if (markers.has("not run")) steps.push({ kind: "not run", line })
  else if (unused !== undefined) steps.push(mistake(line, `The marker "${unused}" does not apply to this block.`))
  else if (name !== undefined) steps.push({ kind: "file", line, name, text: text.replace(FILE_NAME, "") })
  else if (runs) steps.push({ kind: "command", line, language, text, markers: new Set(markers.keys()) })
  else if (isOutput && last?.kind === "command" && last.output === undefined) {
    steps[steps.length - 1] = { ...last, output: { text, varies: markers.get("varies") } }
  } else steps.push(mistake(line, 'Nothing checks this block. Run it, name its file, or mark it "not run: REASON".'))
}

export function stepsOf(page: string): ReadonlyArray<Step> {
  const steps: Array<Step> = []
  let markers = new Map<string, string>()
  for (const { 1: indent, 2: language = "", 3: body = "", 4: comment, index } of page.matchAll(PART)) {
    const line = page.slice(0, index).split("\n").length
    if (comment === undefined) {
      addBlock(steps, { line, language, text: body.replace(new RegExp(`^${indent}`, "gm"), ""), markers })
      markers = new Map()
      continue
    }
    const [, word, name = word, text = ""] = MARKER.exec(comment) ?? []
    if (name === undefined) steps.push(mistake(line, `"${comment}" is not a marker.`))
    else if (name === "stop") steps.push({ kind: "stop", line })
    else if (name.startsWith("setup")) {
      const own = new Set([...name.split(" "), ...markers.keys()])
      steps.push({ kind: "command", line, language: "sh", text, markers: own })
      markers = new Map()
    } else if (name !== "file") markers.set(name, text)
  }
  return steps
}
