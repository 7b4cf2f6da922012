/** Writes a cluster's state as a file for `apply`. It is pure. */

import { entityKey } from "@chronik-effect/core/metadata/ClientQuotas.ts"
import {
  type Acl,
  aclKey,
  cliNameOf,
  Operation,
  PatternType,
  Permission,
  WILDCARD
} from "@chronik-effect/core/security/Acl.ts"
import { looksLikePrefix } from "@chronik-effect/core/security/AclText.ts"
import { Document, visit } from "yaml"
import { EXPORT_END, EXPORT_START } from "./ExportMarkers.ts"
import { isSystemTopic, SYSTEM_CONFIG } from "./Protected.ts"
import { type Limit, limitKey, type Present, type PresentTopic } from "./State.ts"
import { ENTITY_KEYS, RESOURCE_KEYS } from "./StateFile.ts"

const sorted = <A>(items: Iterable<A>, keyOf: (item: A) => string): Array<A> =>
  [...items].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))

const byName = <A>(
  map: ReadonlyMap<string, A>,
  entryOf: (value: A) => unknown,
  omits?: (name: string) => boolean
): Map<string, unknown> =>
  new Map(sorted(map, ([name]) => name).flatMap(([name, value]) => (omits?.(name) ? [] : [[name, entryOf(value)]])))

function topicEntry({ partitions, replicationFactor, configs }: PresentTopic): object {
  const unquoted = (text: string) => (/^(0|-?[1-9]\d{0,14})$/.test(text) ? Number(text) : text)
  const own = typeof configs === "string" ? undefined : byName(configs, unquoted, (key) => SYSTEM_CONFIG.test(key))
  return { partitions, replicationFactor, configs: own?.size ? own : undefined }
}

function aclEntry(acls: ReadonlyArray<Acl>): object {
  const { principal, resourceType, resourceName, patternType, host, permission } = acls[0]!
  const key = RESOURCE_KEYS.find(([, type]) => type === resourceType)?.[0] ?? `resource type ${resourceType}`
  const isPrefix = patternType === PatternType.PREFIXED
  const isAmbiguous = key === "cluster" ? isPrefix : looksLikePrefix({ resourceName, patternType })
  return {
    principal,
    [key]: key === "cluster" || resourceName + (isPrefix ? WILDCARD : ""),
    prefixed: isAmbiguous ? isPrefix : undefined,
    operations: acls.map(({ operation }) => cliNameOf(Operation, operation)),
    host: host === WILDCARD ? undefined : host,
    deny: permission === Permission.DENY || undefined
  }
}

function quotaEntry(limits: ReadonlyArray<Limit>): object {
  const names = new Map(limits[0]!.entity)
  return {
    ...Object.fromEntries(
      ENTITY_KEYS.map(([type, key, defaultKey]) =>
        names.get(type) === null ? [defaultKey, true] : [key, names.get(type)]
      )
    ),
    limits: new Map(limits.map(({ key, value }) => [key, value]))
  }
}

export function exportLines({ topics, users, acls, quotas }: Present): ReadonlyArray<string> {
  const contents = {
    topics: topics && byName(topics, topicEntry, isSystemTopic),
    users: users && byName(users, () => ({})),
    acls:
      acls &&
      Array.from(Map.groupBy(sorted(acls, aclKey), (acl) => aclKey({ ...acl, operation: 0 })).values(), aclEntry),
    quotas:
      quotas &&
      Array.from(Map.groupBy(sorted(quotas, limitKey), ({ entity }) => entityKey(entity)).values(), quotaEntry)
  }
  // Helm reads YAML 1.1, in which an unquoted "no" is false.
  const document = new Document(contents, { compat: "yaml-1.1" })
  visit(document, {
    Seq: (_, list, parents) => {
      list.flow = parents.length > 3
    },
    // The command's output escapes these characters, and YAML reads an escape only in double quotes.
    Scalar: (_, scalar) => {
      if (/[^ -~]/.test(String(scalar.value))) scalar.type = "QUOTE_DOUBLE"
    }
  })
  const text = document.toString({ lineWidth: 0, flowCollectionPadding: false, doubleQuotedAsJSON: true })
  const advice = users?.size
    ? ["# Passwords cannot be exported. To create a user, add its passwordFile or passwordEnv."]
    : []
  return [EXPORT_START, ...advice, ...text.trimEnd().split("\n"), EXPORT_END]
}
