// CommandGrammar of checks.h.

#include "workloads/documents/commands/checks.h"
#include "workloads/documents/language/query_grammar.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {
namespace {

// A rule with the name of an error code has commands that must fail with it.
constexpr char kCommandRules[] = R"~(
durability: 'sync' | 'async'
settings: {'cursorsMax': <positive>, 'cursorIdleMs': <day-digit>000`, 'durability': <durability>``, 'audit': <bool>`}
find-option: 'sort': {'a': <sign>} | 'withMeta': <bool> | 'hint': 'i' | 'noScan': <bool> | 'snapshot': 's' | 'asOf': <digit> | 'asOfTime': <date>
find-option: 'near': {'v': [1, <digit>, 2]}`, 'metric': <metric>``, 'exact': true` | 'filter': {'$text': {'$search': 'tea'}}, 'highlight': <bool>
metric: 'cosine' | 'dot' | 'euclidean'
merge: {'$merge': {'into': 'o'`, 'on': '_id'``, 'whenMatched': <when-matched>``, 'whenNotMatched': 'discard'`}}
when-matched: 'merge' | 'replace' | 'keepExisting'
no-statement: {'ping': 1} | {} | {'insert': 'c', 'documents': [], 'actor': 'a'} | {'insert': 'c', 'documents': [], 'atomic': false} | {'delete': 'c', 'deletes': [{'q': {}, 'limit': 2}]}
no-sync: 'sync': 'device:1' | 'sync': 'device:1,https://device:2', 'tenant': 't' | 'sync': 'device:1', 'tenant': 't', 'missing': 'x'
no-sync: 'sync': 'device:1', 'tenant': 't', 'caFile': 'x'`, 'missing': 'drop'` | 'sync': 'device:1', 'tenant': 't', 'caFile': 'x', 'missing': 'upload'
no-recall: 'threshold': 2 | 'tiers': 'x' | 'minScore': 2 | 'weights': {'words': 101} | 'limit': 0 | 'limit': 1001 | 'maxChars': 0 | 'user': ''
no-memory: 'importance': 2 | 'trust': 'x' | 'key': '' | 'tags': '' | 'agent': '' | 'id': '' | 'at': {'$date': 2}, 'validUntil': {'$date': 1}
no-memory: 'vectorModel': 'm' | 'expiresAt': {'$date': 1}
E_COMMAND: {'remember': 'm', 'text': ' '} | {'memoryHistory': 'm', 'id': 1, 'limit': 0} | {'searchMemories': 'm', 'limit': 0} | {'revise': 'm', 'id': 1, 'importance': 2}
E_COMMAND: {'link': 'm', 'from': 1, 'to': 2, 'type': ''}
E_QUERY: {'recall': 'm', 'timeZone': 'UTC', 'filter': {'$x': 1}}
E_COMMAND: {`'x': 1`} | {'insert': 'c', 'documents': [{}], 'atomic': true, 'ordered': false} | {'delete': 'c', 'deletes': [{'q': {}, 'limit': 2}]}
E_COMMAND: {'transaction': 1, 'commands': [<no-statement>]} | {'bulkWrite': 1, 'commands': [<no-statement>]} | {<no-sync>, 'token': 'x'}
E_COMMAND: {'transaction': 1, 'commands': [], 'reads': [{'collection': 'c', 'id': 1, 'rev': 1}]} | {'findAndModify': 'c'`, 'remove': true, 'new': true`}
E_COMMAND: {'find': 'c', 'exact': true} | {'explain': {'find': 'c', 'metric': 'dot'}} | {'getMore': 1, 'maxTimeMS': 600001} | {'getMore': 1, 'batchSize': 0}
E_COMMAND: {'aggregate': 'c', 'pipeline': [{'$merge': {}}]} | {'bulkWrite': 1, 'commands': [], 'atomic': true, 'ordered': false} | {'recall': 'm', 'timeZone': 'Mars'} | {'recall': 'm', 'timeZone': 'UTC', <no-recall>}
E_COMMAND: {'remember': 'm', 'text': 'a', <no-memory>} | {'forget': 'm', 'id': 1, 'user': ''} | {'memoryHistory': 'm', 'id': 1, 'limit': 101}
E_QUERY: {'watch': 'c', 'filter': {'$x': 1}} | {'listCollections': 1, 'filter': {'$text': {`'$search': 'a'`}}} | {'aggregate': 'c', 'pipeline': [{`'$out': {}`}]}
E_QUERY: {'aggregate': 'c', 'pipeline': [{'$facet': {'a': []}}, {'$merge': {'into': 'o', 'on': [`'a'`]}}]} | {'searchMemories': 'm', 'filter': {'$x': 1}}
E_QUERY: {'aggregate': 'c', 'pipeline': [{'$facet': {'a': []}}, {'$merge': {'into': 'o', 'whenNotMatched': 'discard'}}]}
E_UPDATE: {'update': 'c', 'updates': [{'q': {}, 'u': {`'': 1`}, 'multi': true}]} | {'findAndModify': 'c', 'update': {}, 'arrayFilters': [{}]}
E_FIELD_NAME: {'aggregate': 'c', 'pipeline': [{'$facet': {'a': []}}, {'$replaceWith': {'$literal': {'_id': 1, 'a.b': 1}}}, {'$merge': 'o'}]}
E_BATCH: {'update': 'c', 'updates': []} | {'delete': 'c', 'deletes': []}
E_COLLECTION_NAME: {'drop': ''} | {'aggregate': 'c', 'pipeline': [{'$out': ''}]} | {'memorySummary': ''} | {'remember': '', 'text': 'a'}

memory-id: '<digit>' | 'm<digit>'
scope: {} | {'user': 'ann'} | {'user': 'ann'`, 'agent': 'x'`} | {`'user': 'bob'`}
statement: 'Ann lives in Oslo' | 'Ann `now `lives in Bern' | 'Ann lives in Oslo`.`' | 'I `do not `like café 😀' | 'The dose is <digit> mg' | 'We flew to Oslo yesterday'
past: {'$date': '202<digit>-0<day-digit>-15T0<digit>:00:00Z'}
tag: 'a' | 'b'
memory-fields: `, 'tags': ['a']``, <memory-field>``, 'thread': 'talk', 'author': 'Ann'`
memory-field: 'importance': 0.75 | 'trust': 0.25 | 'key': 'city' | 'key': 'city' | 'source': 'mail' | 'tier': 'archive' | 'metadata': {'a': <digit>}
memory-field: 'expiresAt': {'$date': '2090-01-01T00:00:00Z'} | 'validUntil': {'$date': '2026-01-01T00:00:00Z'}
selection: 'limit': <positive> | 'limit': 20 | 'maxChars': <day-digit><digit> | 'tags': [<tag+>] | 'filter': {'at': {<range>: <past>}}
period: in 202<digit> | in March` 202<digit>` | on 15 July 202<digit> | on July 15 | on <day> | yesterday | today | last Friday | last month | next week | this year | last weekend
period: three months ago | <digit> years ago | before 2023 | after May 2021 | since 2022 | until 2024 | between 2021 and 2023 | in the last <digit> days | last summer
question: 'Where does Ann live?' | 'Where did Ann live <period>?' | 'What happened <period>?' | 'Where will Ann live?' | 'What is my dose?' | 'What do you know about me?' | ''
recall-option: 'asOf': <past> | 'now': <past> | 'minScore': 0.<digit> | 'threshold': 0.<digit> | 'tiers': 'archive' | 'tiers': 'working' | 'weights': {'recency': 100, 'thread': 0} | 'vector': [<digit>, 1]

tool-string: <statement>
tool-number: 0.<digit>
tool-integer: 1 | 2 | 100 | 101 | 0
tool-boolean: <bool>
shown: {'id': 1, 'text': <statement>`, 'truncated': true``, 'conflicts': true`} | {'rev': 1, 'text': 'A long text about a café 😀 in the old town of Bern', 'op': 1}
graph-record: {'type': 'entity', 'name': 'Ann', 'entityType': 'person', 'observations': [<tag*>]} | {'type': 'relation', 'from': 'Ann', 'to': <tag>, 'relationType': 'works_at'}
graph-record: !1 | !{} | !{'type': 'entity'`, 'name': 'Ann'``, 'entityType': 'person'``, 'observations': 1`} | !{'type': 'relation'`, 'from': 'Ann'``, 'to': 'a'`}
graph-record: !{'type': 'entity', 'name': 'Ann', 'entityType': 'person', 'observations': [1]} | !{'type': 'relation', 'from': 'Ann', 'to': 'ab', 'relationType': 'works_at'}
version: '2026-07-28' | '2025-06-18' | '2024-11-05'
http-change: {} | {'Host': 'other'} | {'Origin': 'http://other'} | {'Origin': 'http://listed'} | {'Origin': 'http://localhost'} | {'Authorization': 'Bearer u'} | {'path': '/'}
http-change: {'method': 'GET'} | {'Content-Type': 'text/plain'} | {'Mcp-Method': 'x'} | {'Mcp-Name': '`=?base64?``!``?=`'} | {'Mcp-Name': '=?base64?c3VtbWFyeQ==?='} | {'MCP-Protocol-Version': 'x'}
second-embedding: {'embedding': [2]`, 'index': 1`} | !1 | !{'embedding': [`1e39`]} | !{'embedding': [0]} | !{'embedding': [2], 'index': 0} | !{'embedding': [2], 'index': `-`2}
embeddings: {'data': [{'embedding': [1]}, <second-embedding>]} | {'data': [{'embedding': [2], 'index': 1}, {'embedding': [1], 'index': 0}]} | !1 | !{`'data': 1`} | !{'data': []}
)~";

}  // namespace

Grammar CommandGrammar() {
  Grammar grammar = QueryGrammar();
  grammar.Add(kCommandRules);
  return grammar;
}

}  // namespace lockstep::docs::queries
