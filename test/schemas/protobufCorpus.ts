/**
 * Checks the Protobuf format against `protoc`, on any tree of .proto files. It leaves out the files that `protoc` rejects.
 *
 *     node test/schemas/protobufCorpus.ts DIRECTORY [OUTPUT]
 *
 * OUTPUT gets the printed files, for other parsers to read.
 */
import { execFileSync, spawnSync } from "node:child_process"
import { existsSync, globSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { isDeepStrictEqual } from "node:util"
import { createFileRegistry, fromBinary, type JsonValue, toBinary, toJson } from "@bufbuild/protobuf"
import { type FileDescriptorProto, FileDescriptorProtoSchema, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt"
import { writeDescriptor } from "@chronik-effect/schemas/protobuf/DescriptorWriter.ts"
import { protobufFormat } from "@chronik-effect/schemas/protobuf/ProtobufFormat.ts"

function compile(cwd: string): Buffer {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-protobuf-"))
  const args = ["--include_imports", "-o", join(folder.path, "set")]
  const files = globSync("**/*.proto", { cwd }).sort()
  const accepted = files.filter((file) => spawnSync("protoc", [...args, file], { cwd }).status === 0)
  console.log(`protoc accepts ${accepted.length} of ${files.length} files.`)
  execFileSync("protoc", [...args, ...accepted], { cwd })
  return readFileSync(join(folder.path, "set"))
}

const [directory, output] = process.argv.slice(2) as [string, string?]
const set = fromBinary(FileDescriptorSetSchema, compile(directory))
const registry = createFileRegistry(set)
const protos = new Map(set.file.map((file) => [file.name, file]))
const descriptors = new Map(
  set.file.map((file) => [file.name, Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString("base64")])
)
const texts = new Map(
  set.file
    .filter(({ name }) => existsSync(join(directory, name)))
    .map(({ name }) => [name, readFileSync(join(directory, name), "utf8")])
)

function importsOf(name: string, found = new Set<string>()): Set<string> {
  for (const one of protos.get(name)!.dependency) if (!found.has(one)) importsOf(one, found).add(one)
  return found
}

/** The registry makes custom options comparable. Compilers differ in how they spell a number and an empty option. */
function comparable(proto: FileDescriptorProto): JsonValue {
  const json = JSON.stringify(toJson(FileDescriptorProtoSchema, proto, { registry }))
  return JSON.parse(json, (key, value) => {
    if (key === "options" && Object.keys(value).length === 0) return undefined
    if (!/^TYPE_(?:FLOAT|DOUBLE)$/.test(value?.type) || value.defaultValue === undefined) return value
    const number = Number(value.defaultValue.replace("inf", "Infinity"))
    return { ...value, defaultValue: value.type === "TYPE_FLOAT" ? Math.fround(number) : number }
  })
}

function check(name: string, text: string): Record<string, boolean> {
  const parse = (text: string, sources: ReadonlyMap<string, string>) => {
    const references = [...importsOf(name)].map((name) => ({ name, text: sources.get(name) ?? descriptors.get(name)! }))
    return protobufFormat.parse({ text, references })
  }
  const fromText = parse(text, texts)
  const fromDescriptor = parse(descriptors.get(name)!, descriptors)
  const [printed, normalized] = [protobufFormat.print(fromText, false), protobufFormat.print(fromText, true)]
  const expected = comparable(protos.get(name)!)
  const describes = (schema: typeof fromText): boolean => {
    const ours = fromBinary(FileDescriptorProtoSchema, Buffer.from(writeDescriptor(schema.file, name), "base64"))
    return isDeepStrictEqual(comparable(ours), expected)
  }
  if (output !== undefined) {
    mkdirSync(dirname(join(output, name)), { recursive: true })
    writeFileSync(join(output, name), printed)
  }
  const [reread, rereadNormalized] = [parse(printed, descriptors), parse(normalized, descriptors)]
  return {
    "the text gives the compiler's descriptor": describes(fromText),
    "the printed text gives the compiler's descriptor": describes(reread),
    "the descriptor prints as the text does": protobufFormat.print(fromDescriptor, false) === printed,
    "the descriptor normalizes as the text does": protobufFormat.print(fromDescriptor, true) === normalized,
    "printing is idempotent": protobufFormat.print(reread, false) === printed,
    "normalizing is idempotent": protobufFormat.print(rereadNormalized, true) === normalized,
    "the normalized text is compatible": protobufFormat.compare(rereadNormalized, fromText, false).length === 0
  }
}

const counts = new Map<string, number>()
for (const [name, text] of texts) {
  let results: Record<string, boolean>
  try {
    results = check(name, text)
  } catch (error) {
    results = { [String(error)]: false }
  }
  for (const [claim, holds] of Object.entries(results)) {
    if (holds) counts.set(claim, (counts.get(claim) ?? 0) + 1)
    else {
      console.log(`FAIL ${name}: ${claim}`)
      process.exitCode = 1
    }
  }
}
for (const [claim, count] of counts) console.log(`${count} of ${texts.size}: ${claim}`)
