/** The problems and warnings of a schema import. `--json` prints these reasons, so their tags and fields are public. */
import { sentenceOf } from "@chronik-effect/core/model/Reason.ts"
import type { ReasonsOf } from "../errors/Findings.ts"
import { UNLISTED } from "./Inventory.ts"

type Place = { subject: string; version: number }

const nameOf = ({ subject, version }: Place): string => `version ${version} of ${subject}`

const SENTENCES = {
  "registry-failed": ({ detail }: { detail: string }) => detail,
  "id-taken": (reason: Place & { id: number; holder: Place; side: "source" | "target" }) =>
    `The id ${reason.id} of ${nameOf(reason)} belongs to a different schema: ${nameOf(reason.holder)} in the ${reason.side}.`,
  "version-rejected": ({ subject, version, detail }: Place & { detail: string }) =>
    `The target cannot store ${nameOf({ subject, version })}: ${detail}`,
  "id-differs": ({ subject, version, sourceId, targetId }: Place & { sourceId: number; targetId: number }) =>
    `The id of ${nameOf({ subject, version })} is ${sourceId} in the source, but ${targetId} in the target.`,
  "version-deleted-in-source": ({ subject, version }: Place) =>
    `Only the target has ${nameOf({ subject, version })}. If the source has deleted it, delete it in the target too.`,
  "config-unsupported": ({ config, scope }: { config: string; scope: string | null }) =>
    `The config ${config} of ${scope ?? "the registry"} is not supported.`,
  "source-empty-target-not": () =>
    "Only the target has schemas. Check that the two are not swapped, and that you may read the source.",
  "target-read-only": ({ mode }: { mode: string | undefined }) => `The target's mode is ${mode}. Set it to READWRITE.`,
  "lookup-failed": ({ subject, version, key }: Place & { key: string | number }) =>
    `The target does not return ${nameOf({ subject, version })} for ${key}.`,
  "source-empty": () => "The source has no schemas that this user may read.",
  "target-not-writable": ({ mode }: { mode: string }) =>
    `The target's mode is ${mode}. Set it to READWRITE before clients register schemas.`,
  "ids-unlisted": ({ firstId }: { firstId: number }) =>
    `The source lists no subject for some ids, such as ${firstId}. They are copied as deleted versions of ${UNLISTED}.`,
  "version-kept": ({ subject, version }: Place) => `Only the target has ${nameOf({ subject, version })}. It was kept.`,
  "still-differs": ({ scope }: { scope: string | null }) =>
    `${scope ?? "The global config"} still differs. Stop the writes to both registries.`
}

export type ImportReason = ReasonsOf<typeof SENTENCES>

export const importText = (reason: ImportReason): string => sentenceOf<ImportReason>(SENTENCES, reason)
