// The Grafana dashboard. It works for any cluster, which the user selects with a variable.
import { OF, ROWS, type Panel } from './panels.ts'

const SOURCE = { type: 'prometheus', uid: '${datasource}' } as const
const COLUMNS = 24

/** Returns the dashboard in the JSON form that Grafana imports. */
export function dashboard(): object {
  return {
    title: 'Coppice',
    uid: 'coppice',
    schemaVersion: 39,
    editable: true,
    refresh: '30s',
    time: { from: 'now-3h', to: 'now' },
    templating: {
      list: [
        { name: 'datasource', label: 'Prometheus', type: 'datasource', query: 'prometheus' },
        variable('cluster', 'Cluster', 'label_values(coppice_epoch, cluster)'),
        variable('group', 'Group', 'label_values(coppice_epoch{cluster="$cluster"}, group)'),
      ],
    },
    annotations: {
      list: [
        {
          name: 'New epochs',
          enable: true,
          datasource: SOURCE,
          iconColor: 'orange',
          expr: `changes(max(coppice_epoch${OF})[1m:15s]) > 0`,
          titleFormat: 'New epoch',
        },
      ],
    },
    panels: placed(),
  }
}

function placed(): object[] {
  const panels: object[] = []
  let y = 0
  for (const { title, panels: own } of ROWS) {
    panels.push({ id: panels.length + 1, type: 'row', title, gridPos: { x: 0, y, w: COLUMNS, h: 1 } })
    y++
    const small = own.every((panel) => panel.now === true)
    const w = small ? COLUMNS / own.length : COLUMNS / 2
    const h = small ? 4 : 8
    for (const [i, panel] of own.entries()) {
      const x = (i * w) % COLUMNS
      panels.push(drawn(panel, panels.length + 1, { x, y: y + Math.floor((i * w) / COLUMNS) * h, w, h }))
    }
    y += Math.ceil((own.length * w) / COLUMNS) * h
  }
  return panels
}

function drawn({ title, unit, now: single, queries }: Panel, id: number, gridPos: object): object {
  const targets = queries.map(({ expr, legend }, i) => ({
    refId: String.fromCodePoint(65 + i),
    datasource: SOURCE,
    expr,
    legendFormat: legend,
    ...(single === true ? { instant: true } : {}),
  }))
  const common = { id, title, gridPos, datasource: SOURCE, targets, fieldConfig: { defaults: { unit }, overrides: [] } }
  if (single !== true) return { ...common, type: 'timeseries' }
  // The Primary panel shows the name of the series instead of its value, because that name is the primary's id.
  const options = { textMode: title === 'Primary' ? 'name' : 'value', reduceOptions: { calcs: ['lastNotNull'] } }
  return { ...common, type: 'stat', options }
}

function variable(name: string, label: string, query: string): object {
  return { name, label, type: 'query', datasource: SOURCE, query: { query, refId: name }, refresh: 2, sort: 1 }
}
