/** Finds the values that `JSON.parse` drops: it keeps only the last one of a repeated key. */

/** JSON has no comments, so people write them as keys. */
const COMMENT = /^(\/\/|#|[_$]*comment)$/
const SHOWN_LENGTH_MAX = 100

interface OpenObject {
  readonly values: Map<string, string>
  member: { readonly key: string; readonly start: number } | undefined
}

/** Returns an error message if an object has one key with different texts. `json` must be valid. */
export const repeatedKeyProblem = (json: string): string | undefined => {
  // An open array is undefined.
  const open: Array<OpenObject | undefined> = []
  let stringStart = 0
  for (let at = 0; at < json.length; at++) {
    const [mark, object] = [json[at], open.at(-1)]
    if (mark === '"') {
      stringStart = at++
      while (at < json.length && json[at] !== '"') at += json[at] === "\\" ? 2 : 1
    } else if (mark === "{") open.push({ values: new Map(), member: undefined })
    else if (mark === "[") open.push(undefined)
    else if (mark === ":" && object) object.member = { key: JSON.parse(json.slice(stringStart, at)), start: at + 1 }
    else if ((mark === "," || mark === "}") && object?.member) {
      const { key, start } = object.member
      const text = json.slice(start, at).trim()
      if ((object.values.get(key) ?? text) !== text && !COMMENT.test(key)) {
        return `The field "${key.slice(0, SHOWN_LENGTH_MAX)}" is given more than once, with different values.`
      }
      object.values.set(key, text)
    }
    if (mark === "}" || mark === "]") open.pop()
  }
  return undefined
}
