// Reads the JSON that an adapter has stored for its library's users.
import { readJson } from '@coppice/mergeable/internal/helpers'

/** Parses stored JSON. Unlike the `JSON.parse` of some Node versions, it reads every escaped field name correctly. */
export function parseStoredJson(bytes: Uint8Array): unknown {
  return readJson(new TextDecoder().decode(bytes))
}
