// A directed graph. Vertices and edges merge as sets, and an edge is dropped if one of its vertices is deleted.
import { diamond } from '../elements/diamond.ts'
import { type Element, elementFrom, jsonOf, elementOf } from '../elements/element.ts'
import { compare, keyOf, sortedUnique } from '../elements/order.ts'
import { invalid, within } from '../errors.ts'
import { fieldsOf, arrayOf, mergeType, type MergeType } from '../merge-type.ts'
import { MESSAGES } from '../messages.ts'
import { difference, intersection, RelationEditor, type Relation, sameElements } from './relation.ts'
import { pairOf } from './sets.ts'

/** Vertices and edges, each sorted. */
export interface GraphValue {
  readonly vertices: Relation
  /** Pairs of the form [from, to]. */
  readonly edges: Relation
}

/** Edits a graph. */
export interface GraphDraft extends GraphValue {
  addVertex(vertex: Element): void
  /** Removes the vertex and its edges. */
  deleteVertex(vertex: Element): void
  /** Adds an edge, and its ends if they are missing. */
  addEdge(from: Element, to: Element): void
  deleteEdge(from: Element, to: Element): void
}

/** A directed graph. Deleting a vertex deletes its edges, including those that were added concurrently. */
export function graph(): MergeType<GraphValue, GraphValue, GraphDraft> {
  return mergeType<GraphValue, GraphValue, GraphDraft>(
    {
      name: 'graph',
      empty: { vertices: [], edges: [] },
      merge(lca, current, incoming) {
        const vertices = diamond(lca.vertices, current.vertices, incoming.vertices)
        const present = new Set(vertices.map(keyOf))
        const edges = diamond(lca.edges, current.edges, incoming.edges)
        return { vertices, edges: edges.filter((edge) => pairOf(edge).every((end) => present.has(keyOf(end)))) }
      },
      equals: (a, b) => sameElements(a.vertices, b.vertices) && sameElements(a.edges, b.edges),
      view: (value) => value,
      toJson: ({ vertices, edges }) => ({ vertices: vertices.map(jsonOf), edges: edges.map(jsonOf) }),
      fromJson(json) {
        const fields = fieldsOf(json, 'a graph')
        const [vertices, edges] = ['vertices', 'edges'].map((name) =>
          within(name, () =>
            sortedUnique(arrayOf(fields.get(name), name).map((each, i) => within(i, () => elementFrom(each)))),
          ),
        ) as [Relation, Relation]
        const present = new Set(vertices.map(keyOf))
        for (const edge of edges) {
          if (!pairOf(edge).every((end) => present.has(keyOf(end)))) throw invalid(MESSAGES.danglingEdge())
        }
        return { vertices, edges }
      },
      edit(value) {
        const vertices = new RelationEditor(value.vertices, () => undefined)
        const edges = new RelationEditor(value.edges, () => undefined)
        const is = (a: Element) => (b: Element) => compare(a, b) === 0
        return {
          draft: {
            get vertices() {
              return vertices.now
            },
            get edges() {
              return edges.now
            },
            addVertex: (vertex) => vertices.add(elementOf(vertex)),
            deleteVertex(vertex) {
              const gone = elementOf(vertex)
              vertices.removeWhere(is(gone))
              edges.removeWhere((edge) => pairOf(edge).some(is(gone)))
            },
            addEdge(from, to) {
              const ends = [elementOf(from), elementOf(to)]
              for (const end of ends) vertices.add(end)
              edges.add(ends)
            },
            deleteEdge: (from, to) => edges.removeWhere(is([elementOf(from), elementOf(to)])),
          },
          result: () => ({ vertices: vertices.now, edges: edges.now }),
        }
      },
    },
    {
      intersect: (a, b) => ({ vertices: intersection(a.vertices, b.vertices), edges: intersection(a.edges, b.edges) }),
      subtract: (a, b) => ({ vertices: difference(a.vertices, b.vertices), edges: difference(a.edges, b.edges) }),
      losses(base, mine, merged, report) {
        for (const edge of difference(difference(mine.edges, base.edges), merged.edges)) report('deleted', edge)
      },
    },
  )
}
