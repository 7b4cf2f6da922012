/**
 * Collects the license notices that the bundled packages require, because the bundle has none of their comments.
 *
 * A package's notices are its license files, or else the end of its README, and the licenses in the comments of its
 * bundled modules. They must have the terms of each license that it declares, and a copyright line.
 */
import { readdirSync, readFileSync } from "node:fs"
import { join } from "node:path"
import parseLicense from "spdx-expression-parse"
import type { BundledPackage } from "./Packages.ts"

/** Our own LICENSE has these terms, and they require no copyright line. A NOTICE file is collected like a license file. */
const OWN_LICENSE = "Apache-2.0"
/** The other licenses that we may bundle, each with the words that begin its terms. */
const TERMS: Readonly<Record<string, RegExp>> = {
  MIT: /permission is hereby granted/i,
  ISC: /permission to use, copy, modify/i,
  "0BSD": /permission to use, copy, modify/i,
  "BSD-2-Clause": /redistribution and use in source and binary/i,
  "BSD-3-Clause": /redistribution and use in source and binary/i,
  Zlib: /permission is granted to anyone/i
}
const COPYRIGHT = /(copyright|©|\(c\)).{0,40}\d{4}|^\W*copyright (?!notice|holder|owner)\S/im
const COMMENTS = /^[ \t]*\/\*[\s\S]*?\*\/|(?:^[ \t]*\/\/.*\r?\n)+/gm
const LICENSE_FILE = /^(licen[cs]e|copying|notice)/i

const read = (...path: ReadonlyArray<string>): string => readFileSync(join(...path), "utf8").trim()
const hasTerms = (text: string): boolean => Object.values(TERMS).some((terms) => terms.test(text))

function noticesOf({ folder, modules }: BundledPackage): ReadonlyArray<string> {
  const names = readdirSync(folder).sort()
  const files = names.filter((name) => LICENSE_FILE.test(name)).map((name) => read(folder, name))
  const readmes = files.length > 0 ? [] : names.filter((name) => /^readme/i.test(name))
  const sections = readmes.flatMap((name) => /^#+ Licen[cs][\s\S]*/im.exec(read(folder, name))?.[0] ?? [])
  const comments = modules.flatMap((module) => read(module).match(COMMENTS) ?? [])
  return [...new Set([...files, ...[...sections, ...comments].filter(hasTerms).map((text) => text.trim())])]
}

function isSatisfied(license: parseLicense.Info, notices: ReadonlyArray<string>): boolean {
  if ("conjunction" in license) {
    const parts = [license.left, license.right].map((part) => isSatisfied(part, notices))
    return license.conjunction === "and" ? parts.every(Boolean) : parts.some(Boolean)
  }
  if (license.license === OWN_LICENSE) return true
  return notices.some((text) => TERMS[license.license]?.test(text) && COPYRIGHT.test(text))
}

function section(bundled: BundledPackage): string {
  const { name, version, license } = bundled.manifest
  const notices = noticesOf(bundled)
  if (license === undefined || !isSatisfied(parseLicense(license), notices)) {
    throw new Error(
      `Cannot bundle ${name} ${version}: ${bundled.folder} lacks the terms or the copyright line of its license ` +
        `(${license ?? "none"}). Use another package or version. If its license is new and allows bundling, add it to Notices.ts.`
    )
  }
  const shared = license.includes(OWN_LICENSE) ? ["The file LICENSE of chronik-effect has the Apache License 2.0."] : []
  return `${name} ${version} (${license})\n${"-".repeat(60)}\n${[...shared, ...notices].join("\n\n")}\n`
}

/** Returns the text of LICENSES.txt. Throws if a notice is missing. */
export const licenseNotices = (packages: ReadonlyArray<BundledPackage>): string =>
  ["chronik-effect bundles these packages.\n", ...new Set(packages.map(section))].join("\n")
