/**
 * The files of the web console, by path. In a checkout they are built when the console is first opened. The package
 * build replaces this module with the built files.
 */
import { buildConsole, type ConsoleFiles } from "../../../../console/build.ts"

let built: Promise<ConsoleFiles> | undefined

export const consoleFiles = (): Promise<ConsoleFiles> => {
  built ??= buildConsole().then(({ files }) => files)
  return built
}
