/**
 * The suite for @confluentinc/kafka-javascript. Its addon is built from source against the librdkafka suite's library.
 */
import { existsSync, writeFileSync } from "node:fs"
import { basename, join, resolve } from "node:path"
import { addReported, CLIENT_BROKER, clientEnvironment } from "../External.ts"
import { LIBRDKAFKA_VERSION } from "../librdkafka/AllowList.ts"
import { buildLibrdkafka, installLibrdkafka, PACKAGE } from "../librdkafka/Build.ts"
import { describeFailure, folder, installed, run } from "../Programs.ts"
import { Cases, type Context, type Suite } from "../Suite.ts"

const home = (context: Context): string => folder(context.cache, "javascript", basename(PACKAGE))

/**
 * Returns the directory with the headers of the running Node.js. Installers and Node's npm packages put them next to
 * the binary.
 */
const headers = (): string | undefined => {
  const root = resolve(process.execPath, "../..")
  return existsSync(join(root, "include", "node", "node.h")) ? root : undefined
}

const prepare = async (context: Context): Promise<string | undefined> => {
  const mark = join(home(context), `node-${process.versions.modules}.complete`)
  if (existsSync(mark)) return undefined
  const nodeDirectory = headers()
  if (nodeDirectory === undefined)
    return `Cannot build the addon from source: there are no headers next to ${process.execPath}.`
  if (!installed("npm", "--version")) return "npm is not installed."
  const lacking = await buildLibrdkafka(context)
  if (lacking !== undefined) return lacking
  const library = await installLibrdkafka(context)
  context.say("  building the addon of @confluentinc/kafka-javascript (first run only, takes a few minutes)")
  writeFileSync(join(home(context), "package.json"), `{ "private": true }\n`)
  const built = await run("nice", ["npm", "install", "--no-audit", "--no-fund", "--foreground-scripts", PACKAGE], {
    cwd: home(context),
    timeoutMs: 30 * 60_000,
    env: {
      BUILD_LIBRDKAFKA: "0",
      CKJS_LINKING: "dynamic",
      CXXFLAGS: `-I${library}/include -I${library}/include/librdkafka`,
      LDFLAGS: `-L${library}/lib -Wl,-rpath,${library}/lib`,
      npm_config_build_from_source: "true",
      npm_config_nodedir: nodeDirectory
    }
  })
  if (built.code !== 0) return `The addon could not be built: ${describeFailure(built)}`
  writeFileSync(mark, "")
  return undefined
}

export const confluentSuite: Suite = {
  name: "confluent-javascript",
  about: `${PACKAGE} on librdkafka ${LIBRDKAFKA_VERSION}`,
  prepare,
  run: (context) =>
    context.withBroker(CLIENT_BROKER, async (broker) => {
      const cases = new Cases(context)
      const program = join(import.meta.dirname, "confluent.mjs")
      const options = { cwd: home(context), timeoutMs: 600_000, env: await clientEnvironment(cases, broker) }
      addReported(cases, await run(process.execPath, [program, broker.bootstrap], options))
      return cases.all
    })
}
