/** A release with one more data format, so that tests can have an upgrade in progress. */
import { FORMATS, newestOf } from "@chronik-effect/core/metadata/Formats.ts"
import { Release } from "@chronik-effect/server/config/Release.ts"
import { Context } from "effect"
import type { NodeOptions } from "./Site.ts"

export const NEXT_FORMAT = newestOf(FORMATS).format + 1

export const NEXT_RELEASE: Release = { version: "99.0.0", formats: [...FORMATS, { format: NEXT_FORMAT, commands: {} }] }

/** Runs a node with that release, and holds its upgrade. */
export const HELD_UPGRADE: NodeOptions = { holdsUpgrade: true, overrides: Context.make(Release, NEXT_RELEASE) }
