// /history: this server's samples as rows of numbers. `?span=MS` sets the time range.
import { sendJson, type Handler } from '@coppice/runtime/server'
import { COLUMNS } from '../history/columns.ts'
import type { Sampler } from '../history/sampler.ts'

const DAY_MS = 24 * 3_600_000

export function historyRoute({ history }: Sampler): Handler<'/history'> {
  return ({ response, url }) => {
    const spanMs = Number(url.searchParams.get('span') ?? DAY_MS)
    if (!(spanMs > 0))
      return sendJson(response, { error: 'the parameter "span" must be a duration in milliseconds' }, 400)
    return { columns: COLUMNS.map(({ name }) => name), rows: history.rows(spanMs) }
  }
}
