/**
 * The only module through which commands print, which a test enforces.
 *
 * Clients choose much of what is printed, so every string is escaped here, including its line breaks. To print several
 * lines, pass a list. The escapes are JSON's, so a line of JSON keeps its value.
 */

import type { Interface } from "node:readline"
import { escapedLine, escapedText } from "@chronik-effect/core/base/Escapes.ts"
import { EXIT_FAILED } from "./CliFailure.ts"
import { type Paint, paintFor, withControls } from "./Paint.ts"

/** One line, or several. */
export type Text = string | ReadonlyArray<string>

/** The bytes of a record, or text that the user chose, such as a separator. */
export type RecordPiece = Uint8Array | string

export class Output {
  /** Node creates a standard stream on its first use. */
  readonly #stream: () => NodeJS.WriteStream
  #onError: ((error: NodeJS.ErrnoException) => void) | undefined

  constructor(stream: () => NodeJS.WriteStream) {
    this.#stream = stream
  }

  get isTerminal(): boolean {
    return this.#stream().isTTY === true
  }

  get columns(): number {
    return this.#stream().columns || 80
  }

  get paint(): Paint {
    return paintFor(this.#stream(), process.env)
  }

  /** With an empty `end`, the cursor stays on the last line. */
  print(text: Text, end: "\n" | "" = "\n"): void {
    this.#stream().write(withControls([text].flat().map(escapedLine).join("\n")) + end)
  }

  /**
   * Writes records, and waits until the system has taken them. A pipe or a file gets the exact bytes. Rejects with
   * EPIPE if the reader has closed the pipe.
   */
  writeRecords(pieces: ReadonlyArray<RecordPiece>): Promise<void> {
    const { isTerminal } = this
    const bytesOf = (piece: RecordPiece): Uint8Array => {
      if (typeof piece === "string") return Buffer.from(piece)
      return isTerminal ? Buffer.from(escapedText(Buffer.from(piece).toString())) : piece
    }
    return new Promise((resolve, reject) => {
      this.onError(reject)
      this.#stream().write(Buffer.concat(pieces.map(bytesOf)), (error) => (error ? reject(error) : resolve()))
    })
  }

  /** Replaces the handler of failed writes. Without one, a failed write ends the process with a stack trace. */
  onError(handler: (error: NodeJS.ErrnoException) => void): void {
    if (this.#onError === undefined) this.#stream().on("error", (error) => this.#onError!(error))
    this.#onError = handler
  }
}

export const stdout: Output = new Output(() => process.stdout)
export const stderr: Output = new Output(() => process.stderr)

/** Unlike `process.stdin.isTTY`, this leaves stdin unopened, for a child process to use. */
export const hasTerminalInput = (): boolean => process.getBuiltinModule("node:tty").isatty(0)

/** Prints a prompt to stderr, and reads the terminal key by key until the editor is closed. A secret is not echoed. */
export function openLineEditor(prompt: string, isSecret: boolean): Interface {
  const editor = process.getBuiltinModule("node:readline").createInterface({
    input: process.stdin,
    output: isSecret ? undefined : process.stderr,
    prompt: escapedLine(prompt),
    terminal: true
  })
  if (isSecret) stderr.print(prompt, "")
  else editor.prompt()
  return editor
}

export const print = (text: Text): void => stdout.print(text)

export const warn = (message: string): void => stderr.print(`warning: ${message}`)

/** Prints a fact that is no sign of a mistake. */
export const note = (message: string): void => stderr.print(`note: ${message}`)

export function printError([first, ...rest]: ReadonlyArray<string>): void {
  stderr.print([`${stderr.paint("red", "error:")} ${first}`, ...rest])
}

/** Makes the command fail if its output is lost, unless the reader has closed the pipe, as `head` does. */
export function reportLostOutput({ code, message }: NodeJS.ErrnoException): void {
  if (code === "EPIPE") return
  printError([`Cannot write to stdout: ${message}.`])
  process.exitCode = EXIT_FAILED
}
