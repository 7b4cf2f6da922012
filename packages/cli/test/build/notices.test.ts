import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { afterAll, expect, it } from "vitest"
import { licenseNotices } from "../../build/Notices.ts"
import { packagesOf } from "../../build/Packages.ts"
import { sbom } from "../../build/Sbom.ts"

const root = mkdtempSync(join(tmpdir(), "chronik-notices-"))
afterAll(() => rmSync(root, { recursive: true }))

const MIT_TERMS = "Permission is hereby granted.\nThe above\ncopyright notice shall be included."
const MIT = `Copyright (c) 2020 The authors\n\n${MIT_TERMS}`
const BSD = "// Copyright 2008 Others\n//\n// Redistribution and use in source and binary forms are permitted."

/** Installs a package, and returns the path of its one bundled module. */
function install(license: string | undefined, files: Record<string, string>, name = "@scope/part"): string {
  const folder = join(mkdtempSync(join(root, "project-")), "node_modules", name)
  mkdirSync(folder, { recursive: true })
  const all = { "package.json": JSON.stringify({ name, version: "1.2.3", license }), "index.js": "", ...files }
  for (const [file, text] of Object.entries(all)) writeFileSync(join(folder, file), text)
  return join(folder, "index.js")
}

it.each([
  ["a license file", "MIT", { "LICENSE.md": MIT }, MIT],
  ["the README", "MIT", { "README.md": `# Part\n\n## License\n\n${MIT}` }, MIT],
  ["a comment", "(Apache-2.0 AND BSD-3-Clause)", { "index.js": `${BSD}\nexport {}` }, BSD],
  ["a comment beside the license file", "MIT", { LICENSE: MIT, "index.js": `${BSD}\nexport {}` }, BSD],
  ["a NOTICE file", "Apache-2.0", { NOTICE: "Includes work of others." }, "Includes work of others."],
  ["one of two alternatives", "(GPL-2.0 OR MIT)", { LICENSE: MIT }, MIT]
])("takes the notice from %s", (_, license, files, notice) => {
  expect(licenseNotices(packagesOf([install(license, files)]))).toContain(notice)
})

it.each([
  ["no notice", "MIT", {}],
  ["only the license's name", "MIT", { "README.md": "## License\n\nMIT, copyright 2020" }],
  ["no copyright line", "MIT", { LICENSE: MIT_TERMS }],
  ["the notice of only one of its licenses", "(MIT AND BSD-3-Clause)", { LICENSE: MIT }],
  ["a license that we may not bundle", "GPL-2.0", { LICENSE: MIT }],
  ["no license", undefined, { LICENSE: MIT }]
])("fails for a package with %s", (_, license, files) => {
  expect(() => licenseNotices(packagesOf([install(license, files)]))).toThrow("Cannot bundle @scope/part 1.2.3")
})

it("lists each version of a package once in the SBOM, and none of our own modules", () => {
  const modules = [
    install("MIT", {}),
    install("MIT", {}),
    install("ISC", {}, "plain"),
    import.meta.filename,
    "\0virtual"
  ]
  const bundled = packagesOf(modules).map(({ manifest }) => manifest)
  const { components, dependencies } = JSON.parse(sbom({ name: "ours", version: "1.0.0" }, bundled))
  const purls = ["pkg:npm/%40scope/part@1.2.3", "pkg:npm/plain@1.2.3"]
  expect(components).toMatchObject([
    { group: "@scope", name: "part", version: "1.2.3", purl: purls[0], licenses: [{ license: { id: "MIT" } }] },
    { name: "plain", purl: purls[1] }
  ])
  expect(dependencies).toContainEqual({ ref: "pkg:npm/ours@1.0.0", dependsOn: purls })
})
