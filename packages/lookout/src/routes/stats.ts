// /stats: the server's statistics, as JSON.
import type { Figures } from '../figures.js'
import { sendJson, type Route } from '../route.js'

export function statsRoute(figures: () => Figures): Route {
  return { for: 'readers', answer: ({ response }) => sendJson(response, figures()) }
}
