// @ts-check
// The parts of `/api/cluster` that the checked files use. This file is not a part of the page.

/**
 * @typedef {{text?: string, command?: string}} Part
 * @typedef {Part[]} Step
 * @typedef {Node | string | number | false | null | undefined} Content
 * @typedef {{name: string, state: string, unresponsive: boolean, absent_since?: number}} ViewNode
 *
 * @typedef {object} Verdict
 * @property {string} state
 * @property {string} headline
 * @property {string} detail
 * @property {string} [worst]
 * @property {string} [listing]
 * @property {Part} [next]
 *
 * @typedef {object} View
 * @property {string} node
 * @property {Verdict} verdict
 * @property {ViewNode[]} nodes
 * @property {{from: string, to: string}[]} edges
 * @property {{members: string[]}[]} stores
 * @property {{section: string}[]} findings
 */
