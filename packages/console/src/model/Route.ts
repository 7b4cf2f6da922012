/**
 * The console's router. The route is the part of the URL after `#`, so every view can be linked to and the back button
 * works.
 */
import { useLayoutEffect, useState } from "preact/hooks"

export type Route = ReadonlyArray<string>

export const hrefOf = (...place: ReadonlyArray<string | number>): string =>
  `#/${place.map((part) => encodeURIComponent(part)).join("/")}`

/** A page's settings follow its route, after `?`. */
export const currentQuery = (): URLSearchParams => new URLSearchParams(location.hash.replace(/^[^?]*/, ""))

/** Adds no entry to the history, because settings change with each keystroke. */
export const replaceQuery = (query: URLSearchParams): void =>
  history.replaceState(null, "", [location.hash.split("?")[0], String(query)].filter(Boolean).join("?"))

export const goTo = (...place: ReadonlyArray<string | number>): void => {
  location.hash = hrefOf(...place)
}

const decoded = (part: string): string => {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}

const currentRoute = (): Route =>
  location.hash
    .replace(/^#?\/?/, "")
    .replace(/\?.*/, "")
    .split("/")
    .filter(Boolean)
    .map(decoded)

export function useRoute(): Route {
  const [place, setPlace] = useState(currentRoute)
  // An ordinary effect runs after the paint, and would miss a change of the address before that.
  useLayoutEffect(() => {
    const changed = () => setPlace(currentRoute())
    addEventListener("hashchange", changed)
    return () => removeEventListener("hashchange", changed)
  }, [])
  return place
}
