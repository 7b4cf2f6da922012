/** Runs a Java program of this folder, which responds to each line of JSON with one line of JSON. */
import { execFileSync } from "node:child_process"
import { delimiter, join } from "node:path"
import { type JarSet, kafkaJars } from "../kafka/Jars.ts"

export const runJava = async <Result>(
  file: string,
  jars: JarSet,
  inputs: ReadonlyArray<unknown>
): Promise<ReadonlyArray<Result>> => {
  const classPath = (await kafkaJars(jars)).join(delimiter)
  const program = join(import.meta.dirname, file)
  const output = execFileSync("java", ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classPath, program], {
    input: inputs.map((input) => `${JSON.stringify(input)}\n`).join(""),
    encoding: "utf8",
    maxBuffer: 2 ** 29
  })
  return JSON.parse(`[${output.trim().replaceAll("\n", ",")}]`)
}
