// Reads the JSON that an adapter has stored for its library's users.
import { readJson } from '@coppice/mergeable/internal/helpers'
import { nodeText } from '@coppice/runtime'
import { jsonTextOf } from '../../core/native/json/json-text.ts'

/** Parses stored JSON. Unlike the `JSON.parse` of some Node versions, it reads every escaped field name correctly. */
export function parseStoredJson(bytes: Uint8Array): unknown {
  return readJson(jsonTextOf(bytes, nodeText))
}
