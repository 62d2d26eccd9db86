#include "workloads/documents/language/query_grammar.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/aggregate/pipeline.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/query/accumulator.h"
#include "docs-memory/query/expression_node.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/update/update.h"
#include "framework/base/check.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {
namespace {

constexpr char kValueRules[] = R"~(
digit: 1 | 0 | 2 | 3 | 4 | 5
small: <digit> | <digit> | -<digit>
positive: 1 | 2 | 3 | 2.0 | 7
bool: true | false
sign: 1 | -1
long: {'$numberLong': '<small>'} | 2147483648 | 9007199254740993 | 9223372036854775807 | -9223372036854775808
integer: <small> | <small> | <long> | 2147483647 | -2147483648 | 255 | `-`1<digit>5
real: <small>.5 | <small>.0 | 0.1 | 2.675 | `-`1e19 | NaN | `-`Infinity
decimal: {'$numberDecimal': '<small>`.<digit>0`'} | {'$numberDecimal': '<small>.5'} | {'$numberDecimal': '<nonfinite>'}
nonfinite: NaN | Infinity | -Infinity
number: <digit> | <small> | <small> | <integer> | <integer> | <real> | <real> | <decimal>
letter: a | a | a | b | b | A | é | 😀 | \u0020 | \n | \u0000
string: 'a' | 'ab' | '`<letter>`' | '<letter><letter>`<letter>``<letter><letter>`'
day: 2024-02-29 | 2024-03-30 | 2024-03-31 | 2024-10-27 | 2024-10-26 | 202<digit>-01-0<day-digit> | 202<digit>-12-31 | 1969-12-31 | 21<digit>9-03-28 | 2023-0<day-digit>-15
day-digit: 1 | 2 | 3 | 7
clock: 0<digit>:00:00 | 0<digit>:<digit>9:<digit>9`.0<digit>7` | 23:59:59.999
date: {'$date': '<day>T<clock>Z'}
oid: {'$oid': '6<digit>f0a1b2c3d4e5f60718293A'}
binary: {'$binary': {'base64': '`AQID``BQ==`', 'subType': '0<digit>'}} | {'$uuid': 'c8edabc3-f738-4ca3-b68d-ab92a91478a<digit>'}
timestamp: {'$timestamp': {'t': 17<digit>0000000, 'i': <digit>}} | {'$timestamp': {'t': 4294967295, 'i': 4294967295}}
pattern: '`^`a`b``$`' | '^ab?' | '^ab*' | '^ab{0}' | '^a+' | '^a|b' | '^a.' | '^aé?' | '(a)|(b)' | 'b*' | '^a b' | 'a[ ]' | 'a\\ ' | 'a#c\nb' | '^b$' | ''
flags: '' | '' | '`i``m``s``u``x`'
regex: {'$regularExpression': {'pattern': <pattern>, 'options': <flags>}}
rare: <oid> | <binary> | <timestamp> | {'$minKey': 1} | {'$maxKey': 1} | {'$undefined': true} | {'$symbol': <string>}
rare: {'$code': <string>`, '$scope': {'a': <digit>}`} | {'$dbPointer': {'$ref': <string>, '$id': <oid>}}
ordered: <digit> | <digit> | <digit> | <number> | <number> | <string> | <string> | null | <bool> | <date> | <rare>
scalar: <ordered> | <ordered> | <ordered> | <digit> | <digit> | <ordered> | <ordered> | <regex>
object: {'a': <digit>`, 'b': <digit>`} | {`, 'a': <value>``, 'b': <scalar>`} | {'b': <digit>`, '0': <digit>``, 'a': [<digit*>]`}
array: [<digit*>] | [<digit+>, <number+>] | [<value*>] | [<object+>]
value: <scalar> | <scalar> | <scalar> | <array> | <object>
fields: `, 'a': <value>`, 'n': <number>`, 'b': <value>`, 'l': <array>, 's': <string>
document: {'_id': <digit><fields>}
path: a | a | b | l | l | n | s | a.a | a.b | l.a | l.a | l.0 | l.1.a | a.0 | l.4
sort: {'<path>': <sign>`, '_id': <sign>`} | {'a': <sign>, 'b': <sign>} | !{'a': 2} | !{'a': 'x'} | !{'a.': 1}
)~";

// An operand follows the first of these rules that exists: OPERATOR.POSITION, .NAME, .TYPE.
constexpr char kExpressionRules[] = R"~(
reference: '$<path>' | '$<path>' | '$<path>' | '$$ROOT.a' | '$$CURRENT.n' | '$$REMOVE' | '$$NOW' | !'$$none' | !'$a..b' | !'$a\u0000'
expression: <reference> | <reference> | <value> | <number> | <call> | {'$literal': '$a'} | [<reference+>] | {'a': <reference>, 'b': <expression>}
expression: !{'$x': 1} | !{'$abs': 1, 'a': 1} | !{'a.b': 1} | !{'a': 1, '$b': 1} | !{'a': 1, 'a': 1}
.n: <number> | <number> | <number> | <number> | '$n' | <expression>
.i: <small> | <small> | <small> | <small>.0 | <small> | <.n>
.u: <digit> | <digit> | 0 | 1 | <.i>
.s: <string> | <string> | <string> | '<letter>' | '$s' | <expression>
.a: <array> | <array> | [<digit*>] | [<digit+>] | '$l' | <expression>
.o: <object> | <object> | '$$ROOT' | <expression>
.date: <date> | <date> | <date> | <date> | <date> | <oid> | <timestamp> | <reference> | {'$date': `-`864000000000000<digit>}
zone: 'Europe/Berlin' | 'Europe/Berlin' | 'UTC' | '+05:30' | '-0330' | '-08'
.timezone: <zone> | <zone> | <zone> | <zone> | <zone> | <zone> | <no-zone>
no-zone: 'Mars' | 'zz' | ':00Z' | null
.unit: 'millisecond' | 'second' | 'minute' | 'hour' | 'day' | 'week' | 'week' | 'month' | 'quarter' | 'year' | 'age'
.startOfWeek: 'mon`day`' | 'SUN' | 'fri' | 'saturday' | 'x'
.year: 2024 | 202<digit> | <.i> | 9999 | 10000
.format: '%Y-%m-%d %H:%M:%S.%L' | '%j %w %u %U %V %G' | '%b %B %z %Z %%' | 'x%`q`'
.dateString: '<day>' | '<day>T<clock>`Z`' | '<day>T<clock>+0<digit>:30' | 'x' | null | 1
$dateFromString.1: '%Y-%m-%d' | '%Y-%m-%dT%H:%M:%S.%L`%z`' | '%q'
.regex: <pattern> | !'(' | !'$s' | !1
.options: <flags> | !'q' | !1
.sortBy: <sign> | {'a': <sign>`, 'b': <sign>`} | 0 | {}
.method: 'approximate' | 'approximate' | 'approximate' | 'exact'
.p: [0, 0.<digit>, 0.75, 1] | [<scalar*>] | 1
.to: 'int' | 'long' | 'double' | 'decimal' | 'date' | 'objectId' | 'string' | 'bool' | 'x'
.inputs: [<.a*>]
convertible: <scalar> | <number> | <rare> | '<small>`.5`' | <.dateString> | '65f0a1b2c3d4e5f60718293<letter>' | '2147483648'
summand: <.n> | <.n> | <.n> | <long> | <date>
pair: [<string>, <value>] | {'k': <string>, 'v': <value>} | ['a', <digit>] | <value>
$arrayToObject.0: [<pair*>]
$meta.0: 'textScore' | 'x'
places: <small> | <small> | -20 | -21 | 100 | 101
body: '$$this' | {'$gt': ['$$this', <digit>]} | ['$$this.a', <call>] | {'$add': ['$$this', 1]}
branch: {'case': <condition>, 'then': <expression>} | !{'case': 1}
condition: <bool> | <bool> | <expression>
call$map: {'input': <.a>, 'in': <body>} | {'input': <.a>, 'as': 'é_1', 'in': ['$$é_1']} | !{'input': [], 'as': 1, 'in': 1} | !{'input': '$$w', 'as': 'w', 'in': 1}
call$filter: {'input': <.a>, 'cond': <body>`, 'limit': <.u>`} | !{'input': [], 'cond': 1, 'as': 'w', 'limit': '$$w'}
call$reduce: {'input': <.a>, 'initialValue': <expression>, 'in': ['$$value', <body>]}
call$let: {'vars': {'x': <expression>, 'this': <expression>}, 'in': [<body>, {'$let': {'vars': {'x': 1, 'y': '$$x'}, 'in': ['$$x', '$$y']}}, '$$x']}
call$let: !{'vars': 1, 'in': 1} | !{'vars': {'`X`': 1}, 'in': 1} | !{'vars': {'x-': 1}, 'in': 1}
call$switch: {'branches': [<branch+>]`, 'default': <expression>`} | !{'branches': 1} | ![[]]
call$range: [<small>, <small>`, <small>`] | [9223372036854775805, 9223372036854775807, <positive>]
call: {'$cond': [<condition>, <expression>, <expression>]} | {'$regexMatch': {'input': <.s>, 'regex': <regex>}}
)~";

// Operands that follow another rule than their type suggests. Without a position, all do.
constexpr std::pair<const char*, const char*> kOperandRules[] = {
    {".date", ".startDate .endDate"},
    {".s",
     "$toLower $toUpper $strcasecmp $substr.0 $substrCP.0 $substrBytes.0 $regexMatch.0 "
     "$regexFind.0 $regexFindAll.0"},
    {".a", "$indexOfArray.0 $median.0 $percentile.0"},
    {".u", "$indexOfArray.1 $in.0"},
    {".o", "$mergeObjects $getField.1 $setField.1 $unsetField.1"},
    {"summand", "$add $subtract"},
    {"places", "$round.1 $trunc.1"},
    {"condition", "$and $or $not .if"},
    {"convertible", "$convert.0 $toInt $toLong $toDouble $toDecimal $toDate $toObjectId $toString"},
};

constexpr char kFilterRules[] = R"~(
bound: <ordered> | <ordered> | <digit> | <digit> | <array> | <object> | !<regex>
mask: <digit> | 258 | [<digit*>] | [9, 6<digit>] | <binary> | !-1 | ![-1] | !['a'] | !1.5 | !'a'
type: 'number' | 'array' | 'string' | 1 | 16 | -1 | 127 | !'x' | !99 | !1.5 | !true
range: '$gt' | '$gte' | '$lt' | '$lte'
tests: {<test>} | {<test>} | {<test>, <range>: <bound>} | !{'$gt': 1, 'a': 1} | !{'$options': 'i'} | !{'$x': 1} | !{'$bitsX': 1}
element-test: <tests> | {<range>: <digit>} | {'a': <match>`, 'b': <match>`} | {'$or': [{'a': <digit>}, {'b': <match>}]} | {'$nor': [{'a': 1}]} | {'$and': [{'0': 1}]} | {}
element-test: !{'a': 1, '$expr': 1}
match: <digit> | <value> | <tests> | <tests> | <tests> | <tests> | {<range>: <digit>}
test$eq: <value>
test$ne: <value>
test$gt: <bound>
test$gte: <bound>
test$lt: <bound>
test$lte: <bound>
test$in: [<value*>] | [<scalar+>, <regex>] | !1 | ![{'$gt': 1}] | ![{'$regex': '('}]
test$nin: <test$in>
test$exists: <bool> | <scalar>
test$type: <type> | [<type+>] | ![]
test$regex: <regex> | <pattern>`, '$options': <flags>`, '$exists': true | {'$regex': 'a'}, '$options': 'i' | !1 | !'a', '$options': 1
test$regex: !{'$regex': 'a', '$options': 'i'}, '$options': 'i' | !'\u0000', '$exists': true
test$mod: [`-`<positive>, <small>] | [2.5, 1.5] | ![0, 1] | ![1] | ![NaN, 1] | ![1, 'a'] | !1
test$not: <tests> | <regex> | !1 | !{} | !{'$regex': '('}
test$size: <digit> | !-1 | !1.5 | !'a'
test$all: [<digit*>] | [<value>] | [{'$elemMatch': <element-test>}] | !1 | ![{'$gt': 1}] | ![{'$elemMatch': 1}] | ![{'$elemMatch': {}, 'a': 1}]
test$elemMatch: <element-test> | !1
test$bitsAllSet: <mask>
test$bitsAnySet: <mask>
test$bitsAllClear: <mask>
test$bitsAnyClear: <mask>
clause$and: [<filter+>] | ![] | !{} | ![1] | ![{'$text': {'$search': 'a'}}]
clause$or: <clause$and>
clause$nor: <clause$and>
clause$expr: {<range>: [<reference>, <digit>]} | <call>
clause$jsonSchema: <schema> | !1
clause$comment: 'a'
filter: {'<path>': <match>} | {'<path>': <match>} | {'<path>': <match>`, '<path>': <match>`} | {<clause>`, '<path>': <match>`} | !{'$x': 1} | !{'': 1}
count: <digit> | <digit>.0 | !-1 | !1.5 | !'a'
type-name: 'number' | 'integer' | 'boolean' | 'string' | 'array' | 'object' | !'x' | !1
schema: {'properties': {'s': <rule>, 'l': <rule>`, 'n': <rule>``, 'a': <rule>`}`, 'additionalProperties': <bool>`} | {'required': ['a'`, 'b'`], 'title': 'a'}
schema: {'additionalProperties': <rule>, 'description': 'a'} | !{'required': 1} | !{'required': [1]} | !{'properties': 1} | !{'x': 1}
rule: {'type': <type-name>} | {'bsonType': [<type-name+>]} | {'enum': [<scalar+>]} | {`, 'minimum': <number>``, 'maximum': <number>`} | {'pattern': <pattern>}
rule: {`, 'minLength': <count>``, 'maxLength': <count>`} | {`, 'minItems': <count>``, 'maxItems': <count>`} | {'items': <rule>} | <schema>
rule: !1 | !{'type': []} | !{'type': 'int', 'bsonType': 'int'} | !{'enum': []} | !{'enum': 1} | !{'minimum': 'a'} | !{'pattern': 1} | !{'pattern': '('}
picking-clause: 'l`.a`': {<range>: <digit>} | 'l': {'$elemMatch': <element-test>} | 'l`.a`': {'$exists': true} | 'l': {'$size': <digit>}
picking: {<picking-clause>`, <picking-clause>``, 's': {'$exists': true}`} | {'$or': [{'_id': {'$gt': 2}}, <picking>]} | {'$and': [<picking>]}
slice: {'$slice': <small>} | {'$slice': [<small>, <positive>]} | !{'$slice': [1`, 0`]} | !{'$slice': ['a', 1]} | !{'$slice': 'a'} | !{'$slice': -9223372036854775808}
flat-projection: {'a`.a`': 1`, 'l.a': true``, 'b': {'a': 1, 'b': 2}``, '_id': <bool>`} | {'a`.b`': 0`, 'l': {'a': false}``, '_id': <bool>`} | {'_id': <bool>}
flat-projection: !{'a': 1, 'b': 0} | !{'a': 1, 'a.b': 1} | !{'a.b': 1, 'a': 1} | !{'a': {}} | !{'a.': 1} | !{'a': {'$x': 1}}
projection: <flat-projection> | <flat-projection> | {'l`.a`': <slice>`, 'a': <bool>``, '_id': <bool>`} | {'l`.a`': {'$elemMatch': <element-test>}} | {'l.$': 1`, 'n': 1`} | {}
projection: !{'l.$': 0} | !{'l.$': 1, 'a.$': 1} | !{'l': 1, 'l.$': 1} | !{'a': 'x'} | !{'a': {'$elemMatch': 1}}
)~";

constexpr char kUpdateRules[] = R"~(
place: <path> | <path> | <path> | z`.y` | _id | l.$`.a` | l.$[]`.a` | l.$[e]`.b` | l.$[].a.$[] | l.2000 | !$[] | !l.$.$ | !l.$x | !l.$[f] | !a.
list-place: l | l | <place>
number-place: n | <place>
whole: <small> | !1.5 | !'a'
order: <sign> | {'a': <sign>`, 'b': <sign>`} | !0 | !{} | !{'a': 0}
change$set: {'<place>': <value>} | {'_id': <digit>.0} | !1
change$setOnInsert: {'<path>': <value>} | !{'l.$[]': 1}
change$unset: {'<place>': 1}
change$inc: {'<number-place>': <number>} | !{'n': 'a'}
change$mul: <change$inc>
change$min: {'<place>': <value>} | {'n': <number>}
change$max: <change$min>
change$bit: {'<number-place>': {`, 'and': <integer>``, 'or': <integer>`, 'xor': <integer>}} | !{'n': {}} | !{'n': 1} | !{'n': {'not': 1}} | !{'n': {'or': 1.0}}
change$rename: {'<path>': '`b.`z`.y`'} | {'s': '`l.`n'} | !{'a': 'a`.`'} | !{'a': 1} | !{'l.$[]': 'z'} | !{'a': 'l.$[`x`]'}
change$currentDate: {'<place>': true} | {'z': {'$type': 'date'}} | {'z': {'$type': 'timestamp'}} | !{'z': false} | !{'z': {`'$type': 'x'`}} | !{'z': {'$type': 1}}
change$push: {'<list-place>': <value>} | {'<list-place>': {'$each': <array>`, '$position': <whole>``, '$slice': <whole>``, '$sort': <order>`}}
change$push: !{'l': {'$slice': 1}} | !{'l': {'$each': 1}} | !{'l': {'$each': [], '$x': 1}}
change$addToSet: {'<list-place>': <value>} | {'<list-place>': {'$each': <array>}} | !{'l': {'$each': 1}} | !{'l': {'$each': [], '$slice': 1}}
change$pull: {'<list-place>': <scalar>} | {'<list-place>': <element-test>}
change$pullAll: {'<list-place>': <array>} | !{'l': 1}
change$pop: {'<list-place>': <sign>} | !{'l': 0}
update: {<change>} | {<change>} | {<change+>} | {'$pipeline': [<reshaping>`, <reshaping>`]}
update: {'$push': {'l': {'$each': [<digit*>]`, '$position': <small>`, '$slice': `-`<digit>}}}
update: !{'`a`': {}} | !{'$x': {}} | !{'$pipeline': 1} | !{'$pipeline': [1]} | !{'$pipeline': [{'$skip': 1}]} | !{'$pipeline': [], '$set': {}}
array-filters: [{'e`.a`': <match>}] | [{'$or': [{'e': <digit>}, {'e.a': <match>}]}] | ![] | ![{'e': 1}, {}] | ![{'e': 1, 'f': 1}] | ![{'e': 1}, {'e`Z9`': 1}]
array-filters: ![{'E': 1}] | ![{'e-': 1}] | ![{'$or': [<digit>]}]
)~";

constexpr char kPipelineRules[] = R"~(
input: '$<path>' | '$<path>' | '$n' | '$_id' | {'$mod': ['$_id', 2]} | <call> | !'$$none'
size: <positive> | !0 | !'a'
name: 'z' | 'z' | 'a' | 'a.z' | !'$z' | !1 | !''
from: 'c' | 'd' | 'd' | 'none' | !1
fold$count: {} | !1
fold$firstN: {'input': <input>, 'n': <size>} | !{'n': 1}
fold$lastN: <fold$firstN>
fold$minN: <fold$firstN>
fold$maxN: <fold$firstN>
fold$top: {'output': <input>, 'sortBy': <sort>} | !{'output': 1, 'sortBy': 1} | !{'output': 1, 'sortBy': {'a': {'$meta': 'textScore'}}}
fold$bottom: <fold$top>
fold$topN: {'output': <input>, 'sortBy': <sort>, 'n': <size>}
fold$bottomN: <fold$topN>
fold$median: {'input': <input>, 'method': 'approximate'} | !{'input': 1, 'method': 'x'}
fold$percentile: {'input': <input>, 'method': 'approximate', 'p': [0.<digit>, 1]}
folds: 'a': {<fold>}`, 'n': {<fold>}` | !'a': 1 | !'a': {'$sum': [1]} | !'a.b': {'$sum': 1} | !'a': {'$sum': 1, '$max': 1} | !'a': {'$sum': 1}, 'a': {'$sum': 1}
output: {<folds>} | !1 | !{'_id': {'$sum': 1}}
key: <input> | null | {'k': <input>`, 'j': '$b'`}
window: ['unbounded', 'current'] | [-<digit>, <digit>] | [<small>, 'unbounded'] | ['unbounded', <small>] | [1, 2] | ![1, 0] | ![1] | !['x', 1] | ![1, 'x'] | !1
windowed: {<fold>, 'window': {'documents': <window>}} | {<fold>`, 'window': {'documents': <window>}`} | {'$rank': {}} | {'$denseRank': {}} | {'$documentNumber': {}}
windowed: {'$shift': {'output': <input>, 'by': <whole>`, 'default': <digit>`}} | !1 | !{'$rank': 1} | !{'$rank': {}, 'window': {}} | !{'$sum': 1, 'window': {}}
windowed: !{'$shift': {'output': 1, 'by': 1, 'default': '$`$`a'}} | !{'$shift': {}} | !{'$shift': {'output': 1, 'by': 1}, 'window': {'documents': [0, 0]}}
stage$match: <filter> | {'_id': {<range>: <digit>}} | !1
stage$group: {'_id': <key>, <folds>} | !{} | !1
stage$sort: <sort> | !{} | !1
stage$skip: <count>
stage$limit: <size>
stage$project: <flat-projection> | {'z': <input>`, 'a.b': <input>``, 'n': 1``, 'l': {'a': 1, 'b': <input>}``, '_id': <bool>`} | {'_id': <input>, 's': 1} | !{} | !{'a': 0, 'b': '$a'}
stage$addFields: {`, 'z': <input>``, 'a': {}``, 'l.a': <input>``, 'b': {'b': <digit>}``, 'n': <reference>`} | !1 | !{'$a': 1}
stage$set: <stage$addFields>
stage$unset: '<path>' | ['_id', '<path>'] | ![] | !1 | !['a', 'a']
stage$replaceWith: {'a': <input>, 'l': '$l'} | <.o>
stage$replaceRoot: {'newRoot': <stage$replaceWith>} | !{}
stage$unwind: '$<path>' | {'path': '$<path>'`, 'includeArrayIndex': <name>``, 'preserveNullAndEmptyArrays': <bool>`} | !'l' | !1 | !'$' | !{} | !{'path': '$l', 'preserveNullAndEmptyArrays': 1}
stage$facet: {'l': <short-pipeline>`, 'a': <short-pipeline>`} | !{} | !1 | !{'$a': []}
stage$lookup: {'from': <from>, 'as': <name>, 'localField': '<path>', 'foreignField': '<path>'`, 'pipeline': <short-pipeline>`} | {'from': <from>, 'as': 'l', 'pipeline': <short-pipeline>}
stage$lookup: {'from': 'd', 'as': 'z', 'let': {'v': <input>}, 'pipeline': [{'$match': {'$expr': {<range>: ['$_id', '$$v']}`, 'n': <match>`}}]`, 'localField': 'l', 'foreignField': '_id'`}
stage$lookup: !{'from': 'd', 'as': 'z'`, 'localField': 'a'`} | !{'from': 'd', 'as': 'z', 'let': {}, 'localField': 'a', 'foreignField': 'a'} | !{}
stage$lookup: !{'from': 'd', 'as': 'z', 'let': 1, 'pipeline': []} | !{'from': 'd', 'as': 'z', 'let': {'V': 1}, 'pipeline': []}
edge: '_id' | 'l' | '<path>' | !1
restriction: {'_id': {'$ne': <digit>}} | {'<path>': <match>} | !1 | !{'$text': {'$search': 'a'}}
stage$graphLookup: {'from': <from>, 'as': <name>, 'startWith': <input>, 'connectFromField': <edge>, 'connectToField': <edge><graph-options>} | !{}
graph-options: `, 'maxDepth': <count>``, 'depthField': <name>``, 'restrictSearchWithMatch': <restriction>`
stage$unionWith: <from> | {'coll': <from>`, 'pipeline': <short-pipeline>`} | !{}
boundaries: [0, 2`, 3`, 6] | ![1] | ![1, 1] | !1
other: 'other' | 6 | -1 | !0 | !5
stage$bucket: {'groupBy': <input>, 'boundaries': <boundaries>, 'default': <other>`, 'output': <output>`} | {'groupBy': '$_id', 'boundaries': [0, 3, 5]} | !{}
stage$bucketAuto: {'groupBy': <input>, 'buckets': <size>`, 'output': <output>`} | !{}
stage$sample: {'size': <size>}}, {'$count': 'n' | !{}
stage$setWindowFields: {'sortBy': <sort>`, 'partitionBy': <input>`, 'output': {'z': <windowed>`, 'a.b': <windowed>`}} | {'output': {'z': {<fold>}}}
stage$setWindowFields: !{`'output': 1`} | !{'output': {}, 'sortBy': 1} | !{'output': {'z': {'$rank': {}}}} | !{'output': {'z': {'$sum': 1, 'window': {'documents': [0, 'unbounded']}}}}
stage$count: 'n' | !'a.b' | !1
stage$sortByCount: <input> | !'a' | !1
reshaping: {'$set': <stage$set>} | {'$project': <stage$project>} | {'$unset': <stage$unset>} | {'$replaceWith': <stage$replaceWith>}
step: {<stage>} | {<stage>} | {<stage>} | {<stage>} | {'$group': <stage$group>} | {'$sort': <sort>}`, {'$skip': <digit>}`, {'$limit': <positive>}
step: !{} | !{'$out': 'd'}, {'$skip': 0} | !{'$skip': 0}, {'$match': {'$text': {'$search': 'a'}}}
short-pipeline: [] | [{'$limit': <positive>}] | [<step>] | !1 | ![1]
)~";

std::string OperandPattern(const Grammar& grammar, const ExpressionOperator& op, size_t position,
                           const std::string& name) {
  const std::string type(1, op.types[std::min(position, op.types.size() - 1)]);
  const std::string own(op.name);
  for (const std::string& rule : {absl::StrCat(own, ".", position), own, "." + name, "." + type}) {
    if (grammar.rules.contains(rule)) return absl::StrCat("<", rule, ">");
  }
  return "<expression>";
}

std::string NamedOperandsPattern(const Grammar& grammar, const ExpressionOperator& op) {
  const Texts names = Split(std::string(op.names), " ");
  std::string all;
  for (size_t i = 0; i < names.size(); ++i) {
    const char* const optional = i < op.operands_min ? "" : "`";
    absl::StrAppend(&all, optional, ", '", names[i],
                    "': ", OperandPattern(grammar, op, i, names[i]), optional);
  }
  return absl::StrCat("{", all, "} | !{", all, ", 'x': 1} | !{} | ![1, 2]");
}

std::string ListedOperandsPattern(const Grammar& grammar, const ExpressionOperator& op) {
  Texts alternatives;
  Texts operands;
  for (size_t count = 0; count <= 4; ++count) {
    const bool fits = count >= op.operands_min && count <= op.operands_max;
    alternatives.push_back(absl::StrCat(fits ? "[" : "![", absl::StrJoin(operands, ", "), "]"));
    if (fits && count == 1)
      alternatives.insert(alternatives.end(), {alternatives.back(), "'$<path>'"});
    operands.push_back(OperandPattern(grammar, op, count, ""));
  }
  return absl::StrJoin(alternatives, " | ");
}

void AddOperator(const std::string& family, const std::string& name, Grammar& grammar) {
  CHECK(grammar.rules.contains(family + name)) << name << " needs a rule and a model";
  grammar.rules[family].Add(absl::StrCat("'", name, "': <", family, name, ">"));
}

// The refusal of an unknown operator lists the known ones.
void AddListedOperators(const std::string& family, const absl::Status& refusal, Grammar& grammar) {
  const Texts parts = Split(Split(DetailOf(refusal).value().reason, "(")[0], "$");
  for (size_t i = 1; i < parts.size(); ++i) {
    const std::string name = "$" + parts[i].substr(0, parts[i].find_first_of(" ,.:"));
    if (family == "fold" && MakeAccumulator(name) != nullptr)
      grammar.rules[family + name].Add("<input>");
    // It needs an index, and has a check of its own.
    if (name != "$text") AddOperator(family, name, grammar);
  }
}

void AddExpressionOperators(Grammar& grammar) {
  for (const auto& [rule, operands] : kOperandRules) {
    for (const std::string& operand : Split(operands, " "))
      grammar.rules[operand] = grammar.rules.at(rule);
  }
  for (const ExpressionOperator* op : ProductOperators()) {
    const std::string name(op->name);
    Grammar::Rule& rule = grammar.rules["call" + name];
    if (rule.valid.empty())
      rule.Add(op->names.empty() ? ListedOperandsPattern(grammar, *op)
                                 : NamedOperandsPattern(grammar, *op));
    grammar.rules["call"].Add(absl::StrCat("{'", name, "': <call", name, ">}"));
  }
}

}  // namespace

std::vector<const ExpressionOperator*> ProductOperators() {
  std::vector<const ExpressionOperator*> all;
  for (const auto table :
       {LogicOperators(), NumberOperators(), StringOperators(), ContainerOperators(),
        DateOperators(), TypeOperators(), SelectionOperators()}) {
    for (const ExpressionOperator& op : table) all.push_back(&op);
  }
  return all;
}

Grammar QueryGrammar() {
  Grammar grammar;
  for (const char* rules :
       {kValueRules, kExpressionRules, kFilterRules, kUpdateRules, kPipelineRules})
    grammar.Add(rules);
  for (int code = 0; code <= UINT8_MAX; ++code) {
    const std::string name(NameOf(static_cast<Type>(code)));
    if (name != "unknown") grammar.rules["type"].Add(absl::StrCat("'", name, "'"));
  }
  AddExpressionOperators(grammar);
  const Document unknown{{"$x", Document()}};
  const Document group{{"$group", Document{{"_id", 1}, {"a", unknown}}}};
  AddListedOperators("test", Filter::Parse(Document{{"a", unknown}}.view()).status(), grammar);
  AddListedOperators("clause", Filter::Parse(unknown.view()).status(), grammar);
  AddListedOperators("change", Update::Parse(unknown.view()).status(), grammar);
  AddListedOperators("stage", Pipeline::Parse({unknown}).status(), grammar);
  AddListedOperators("fold", Pipeline::Parse({group}).status(), grammar);
  return grammar;
}

}  // namespace lockstep::docs::queries
