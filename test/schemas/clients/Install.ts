/** Installs the pinned clients into the cache of the conformance suites, and compiles Protobuf schemas for them. */
import { existsSync, readFileSync, writeFileSync } from "node:fs"
import { homedir } from "node:os"
import { join } from "node:path"
import { folder, must } from "../../conformance/suites/Programs.ts"
import type { Case } from "./Cases.ts"

const NPM = [
  "@confluentinc/schemaregistry@1.10.1",
  "@kafkajs/confluent-schema-registry@4.1.0",
  "@bufbuild/protobuf@2.17.0"
]
/** grpcio-tools contains protoc. */
const PYPI = ["confluent-kafka[avro,protobuf,json]==2.17.0", "grpcio-tools==1.86.1"]

export const CACHE: string = folder(
  process.env.CHRONIK_CONFORMANCE ?? join(homedir(), ".cache", "chronik-conformance"),
  "schema-clients"
)
export const PYTHON: string = join(CACHE, "python", "bin", "python")
export const FRANZ: string = join(CACHE, "franz")

export const install = async (): Promise<void> => {
  const options = { cwd: CACHE, timeoutMs: 600_000 }
  const mark = join(CACHE, "installed")
  const wanted = [...NPM, ...PYPI].join(" ")
  if (!existsSync(mark) || readFileSync(mark, "utf8") !== wanted) {
    process.stderr.write(`Installing ${wanted} into ${CACHE}\n`)
    writeFileSync(join(CACHE, "package.json"), `{ "private": true }\n`)
    await must("npm", ["install", "--no-audit", "--no-fund", "--ignore-scripts", "--save-exact", ...NPM], options)
    await must("python3", ["-m", "venv", "--clear", "python"], options)
    await must(PYTHON, ["-m", "pip", "install", "--quiet", ...PYPI], options)
    writeFileSync(mark, wanted)
  }
  await must("go", ["build", "-o", FRANZ, "."], { ...options, cwd: import.meta.dirname })
}

/** Adds a base64 FileDescriptorSet to each Protobuf step, in place of the code that users generate with protoc. */
export const withDescriptors = async (one: Case, directory: string): Promise<Case> => {
  if (one.type !== "PROTOBUF") return one
  if (one.reference !== undefined) writeFileSync(join(directory, one.reference.name), one.reference.schema)
  const steps = []
  for (const step of one.steps) {
    writeFileSync(join(directory, "order.proto"), step.schema)
    const protoc = ["-m", "grpc_tools.protoc", "-I.", "--include_imports", "-oorder.pb", "order.proto"]
    await must(PYTHON, protoc, { cwd: directory })
    steps.push({ ...step, descriptors: readFileSync(join(directory, "order.pb"), "base64") })
  }
  return { ...one, steps }
}
