/** The release steps that publish nothing, in a small copy of the repository, and the ports of the shipped Compose files. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { afterAll, beforeEach, expect, it } from "vitest"
import { parse } from "yaml"
import { VERSION } from "../../packages/cli/src/process/Version.ts"
import { REPOSITORY, run } from "../install/InstallEnvironment.ts"
import { servicesOf } from "./image/Engine.ts"

const cwd = mkdtempSync(join(tmpdir(), "chronik-release-"))
const read = (path: string): string => readFileSync(join(cwd, path), "utf8")
const release = (step: string, tag: string, variables: Record<string, string> = {}): Promise<string> =>
  run(join(REPOSITORY, ".github/release.sh"), [step], {
    cwd,
    variables: {
      GITHUB_REF_NAME: tag,
      GITHUB_SERVER_URL: "https://example.com",
      GITHUB_REPOSITORY: "Owner/Name",
      ...variables
    }
  })

beforeEach(() => {
  for (const path of ["package.json", "deploy/chart/Chart.yaml", "deploy/chart/values.yaml"]) {
    cpSync(join(REPOSITORY, path), join(cwd, path))
  }
})
afterAll(() => rmSync(cwd, { recursive: true }))

it("names the repository in the package, and its image in the chart", async () => {
  const values = parse(read("deploy/chart/values.yaml"))
  values.image.repository = "ghcr.io/owner/name"
  await release("prepare", `v${VERSION}`)
  expect(JSON.parse(read("package.json")).repository.url).toBe("git+https://example.com/Owner/Name.git")
  expect(parse(read("deploy/chart/values.yaml"))).toEqual(values)
})

it("rejects a tag that is not the version of the package and the chart", async () => {
  await expect(release("prepare", `v${VERSION}+1`)).rejects.toThrow("must look like")
  await expect(release("prepare", "v0.0.1")).rejects.toThrow(`version in package.json is ${VERSION}`)
  const chart = read("deploy/chart/Chart.yaml")
  for (const field of ["version", "appVersion"]) {
    writeFileSync(join(cwd, "deploy/chart/Chart.yaml"), chart.replace(RegExp(`^${field}:.*`, "m"), `${field}: 0.0.1`))
    await expect(release("prepare", `v${VERSION}`)).rejects.toThrow(`${field} in Chart.yaml is 0.0.1`)
  }
})

it("makes only the highest stable version the latest", async () => {
  const tags = ["v1.9.1", "v1.10.0", "v2.0.0-rc.1"]
  const create = tags.map((tag) => `git update-ref refs/tags/${tag} $(git hash-object -w package.json)`)
  await run("sh", ["-ec", ["git init", ...create].join("\n")], { cwd })
  expect(await Promise.all(tags.map((tag) => release("channel", tag)))).toEqual(["previous\n", "latest\n", "next\n"])
})

it("asks for a first publication by hand, and passes once that version exists", async () => {
  // This npm never reaches a registry. It rejects every publication, and shows the repository that the test names.
  writeFileSync(join(cwd, "npm"), '#!/bin/sh\n[ "$1" = view ] && echo "$PUBLISHED_FROM"\n', { mode: 0o755 })
  const publish = (from: string): Promise<string> =>
    release("npm", "v1.0.0-rc.1", { PATH: `${cwd}:/usr/bin:/bin`, PUBLISHED_FROM: from })
  await expect(publish("")).rejects.toThrow("A first version must be published by hand")
  await expect(publish("git+https://example.com/Other/Name.git")).rejects.toThrow("npm did not publish")
  await expect(publish("git+https://example.com/Owner/Name.git")).resolves.toBe("")
})

it.each(["compose.yaml", "compose.cluster.yaml"])("%s publishes Kafka and the console only on loopback", (file) => {
  for (const { ports } of servicesOf(join(REPOSITORY, "deploy", file)).values()) {
    expect(ports!.join()).toMatch(/^127\.0\.0\.1:\d+:9092,127\.0\.0\.1:\d+:9644$/)
  }
})
