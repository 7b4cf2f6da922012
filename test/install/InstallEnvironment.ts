/** Runs commands for the installation checks, in an environment like that of a user. */
import { execFile } from "node:child_process"
import { mkdirSync, writeFileSync } from "node:fs"
import { delimiter, join, resolve } from "node:path"

export const REPOSITORY = resolve(import.meta.dirname, "../..")
/** The time limit per command. A registry can be slow, but a hanging test must not use up all of CI's time. */
const LIMIT_MS = 600_000
/** These spare npm the requests whose results no check reads. */
const NPM_SETTINGS = {
  npm_config_audit: "false",
  npm_config_fund: "false",
  npm_config_update_notifier: "false",
  npm_config_prefer_offline: "true"
}

interface Place {
  readonly cwd: string
  /** The folder of the Node version to put first on the PATH. */
  readonly node?: string | undefined
}

/**
 * Runs a program and returns its stdout, plus its stderr if `stderr` is set. A non-zero exit code rejects with the
 * output.
 */
export function run(
  program: string,
  args: ReadonlyArray<string>,
  options: Place & { readonly stderr?: boolean; readonly variables?: NodeJS.ProcessEnv }
): Promise<string> {
  return new Promise((settle, fail) => {
    const env = { ...environment(options.node), ...options.variables }
    const settings = { cwd: options.cwd, env, timeout: LIMIT_MS, maxBuffer: 1 << 26 }
    execFile(program, args, settings, (error, stdout, stderr) => {
      if (error === null) settle(options.stderr === true ? stdout + stderr : stdout)
      else fail(new Error(`${program} ${args.join(" ")} in ${options.cwd}: ${error.message}\n${stdout}\n${stderr}`))
    })
  })
}

/**
 * Returns the environment without the variables that npm sets for scripts. These tests run under `npm run`, but users'
 * commands do not.
 */
export function environment(node?: string): NodeJS.ProcessEnv {
  const entries = Object.entries(process.env).filter(([name]) => !/^npm_|^NODE_ENV$|^INIT_CWD$/i.test(name))
  const path = (process.env.PATH ?? "").split(delimiter).filter((folder) => !folder.includes("node_modules"))
  return {
    ...Object.fromEntries(entries),
    ...NPM_SETTINGS,
    PATH: [...(node === undefined ? [] : [node]), ...path].join(delimiter)
  }
}

export function emptyProject(folder: string): string {
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, "package.json"), JSON.stringify({ name: "empty", private: true }))
  return folder
}

export const npmInstall = (cwd: string, node: string | undefined, ...what: ReadonlyArray<string>): Promise<string> =>
  run("npm", ["install", ...what], { cwd, node })
