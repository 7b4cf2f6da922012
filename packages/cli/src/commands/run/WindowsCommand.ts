/** Starts a command on Windows, where npm and most other tools are batch files that only cmd.exe can run. */
import { type ChildProcess, spawn } from "node:child_process"
import { statSync } from "node:fs"
import { extname, resolve } from "node:path"

/** Finds a program as cmd.exe does. */
function find(program: string): string | undefined {
  const { PATH = "", PATHEXT = ".COM;.EXE;.BAT;.CMD" } = process.env
  const runnable = PATHEXT.split(";").filter((extension) => /^\.(com|exe|bat|cmd)$/i.test(extension))
  const folders = /[\\/]/.test(program) ? ["."] : [".", ...PATH.replaceAll('"', "").split(";")]
  const extensions = extname(program) === "" ? runnable : [...runnable, ""]
  return folders
    .flatMap((folder) => extensions.map((extension) => resolve(folder, program + extension)))
    .find((path) => statSync(path, { throwIfNoEntry: false })?.isFile())
}

/** Quotes a word for both cmd.exe and the program behind the batch file. Unlike `\"`, `""` keeps cmd.exe inside the quotes. */
export function batchWord(word: string): string {
  if (/[\r\n]/.test(word)) throw new Error("a batch file cannot take an argument with a line break")
  if (/^[\w.:/\\@+-]+$/.test(word)) return word
  return `"${word.replace(/\\+(?="|$)/g, "$&$&").replaceAll('"', '""')}"`
}

export function spawnOnWindows(program: string, args: ReadonlyArray<string>, env: NodeJS.ProcessEnv): ChildProcess {
  const file = find(program) ?? program
  if (!/\.(bat|cmd)$/i.test(file)) return spawn(file, args, { env, stdio: "inherit" })
  // A missing batch file must fail with ENOENT, like any other program.
  statSync(file)
  // cmd.exe expands variables only once, so a "%" within this one remains text. Wine's cmd.exe expands it again.
  return spawn(process.env.ComSpec ?? "cmd.exe", ["/d", "/v:off", "/s", "/c", '"%CHRONIK_RUN_COMMAND%"'], {
    env: { ...env, CHRONIK_RUN_COMMAND: [file, ...args].map(batchWord).join(" ") },
    stdio: "inherit",
    windowsVerbatimArguments: true
  })
}
