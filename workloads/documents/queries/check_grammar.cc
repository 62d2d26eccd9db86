// CheckGrammar of checks.h.

#include "workloads/documents/language/query_grammar.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/queries/checks.h"

namespace lockstep::docs::queries {
namespace {

constexpr char kCheckRules[] = R"~(
digits: <digit> | 5 | 9 | 25 | 9007199254740993 | 922337203685477580<digit> | 9223372036854775808 | 9999999999999999999999999999999999 | 100000000000000005551115123125782<digit>
exponent: 0 | 0 | <small> | <small> | <small> | `-`3<digit> | 30<digit> | 308 | -3<digit><digit> | -324 | <far-exponent>
far-exponent: 6111 | -6176 | -1 | 1
wide-decimal: {'$numberDecimal': '`-`<digits>E<exponent>'}
wide-number: <number> | <integer> | <wide-decimal> | <wide-decimal> | <decimal> | `-`<digits>e<small> | <edge-real>
edge-real: 5e-324 | 2.2250738585072014e-308 | 1.7976931348623157e308 | 9007199254740992.0 | `-`9223372036854775808.0
bad-json: 01 | 1. | - | 1e`+` | .5 | 1-1 | 1e400 | 1e-400 | tru | nul1 | None | -Inf | [1,] | [1 2] | [1} | {'a': 1,} | {'a' 1} | {a: 1} | 1 1 | “a” | /* | {'\u0000': 1}
bad-json: '\x' | '\u00g0' | '\ud800' | '\udc00' | '\udfff' | '\ud800\n' | '\ud800\udbff' | '\ud800\ue000' | '\ud800\u1' | {'$scope': {}} | {'$code': 'a', 'x': 1}
bad-json: {'$oid': '65f0a1b2c3d4e5f6071829`3g`'} | {'$numberInt': '2147483648'} | {'$numberLong': '1x'} | {'$numberDouble': '`1`x'} | {'$numberDecimal': '1\u0000'}
bad-json: {'$numberDecimal': 'x'} | {'$date': 'x'} | {'$date': 1, 'a': 1} | {'$binary': {'base64': '?', 'subType': '0'}} | {'$binary': {'base64': '', 'subType': '`000`'}}
bad-json: {'$binary': ''`, 'x': '00'`} | {'$binary': 1, '$type': '00'} | {'$uuid': 'c8edabc3`0`f738-4ca3-b68d-ab92a91478a3'} | {'$timestamp': {'t': -1, 'i': 0}}
bad-json: {'$timestamp': {'t': 0, 'i': 4294967296}} | {'$regex': '\u0000'} | {'$regex': '', '$options': '\u0000'} | {'$code': 'a', '$scope': 1} | {'$dbPointer': {'$ref': 'a', '$id': 1}}
bad-json: {<json-type>: 2.5} | {<json-type>: false} | {<json-type>: {`'x': 1, 'y': 1`}} | {'$binary': {'base64': '', 'x': 1}} | {'$regularExpression': {'pattern': '', 'x': 1}}
json-type: '$oid' | '$date' | '$numberInt' | '$numberLong' | '$numberDouble' | '$numberDecimal' | '$binary' | '$uuid' | '$timestamp' | '$regularExpression' | '$dbPointer'
json-type: '$symbol' | '$code' | '$minKey' | '$maxKey' | '$undefined'
calendar-day: <day> | 9999-12-31 | 1970-01-01 | !2023-02-29 | !2024-13-01 | !2024-1-01 | !202401-01 | !2024-0101 | !2024-01-x
time: <clock> | 12:00:00.123`0``4` | !24:00:00 | !00:60:00 | !00:00:61 | !12:00:60 | !00:00:00. | !00 | !0:00 | !00:00:0
offset: Z | +0<digit>:30 | -23:59 | -0130 | +02 | ! | !+24:00 | !+01:60 | !+01:0 | !+1 | !x | !Zx
indexed: a | a | b | l | l.a | s
narrow: <digit> | <value> | {<range>: <digit>} | {<range>: <ordered>} | {<range>: <digit>, <range>: <digit>} | {'$in': [<scalar*>]} | <regex> | <tests>
planned: {'<indexed>': <narrow>} | {'a': <narrow>, 'b': <narrow>} | {`, '_id': <narrow>``, 'b': <narrow>`} | {'$or': [{'a': <narrow>}, {'_id': <digit>}`, <planned>`]}
planned: {'$and': [<planned>, {'b': <narrow>}]}
index-key: {'<indexed>': <sign>} | {'a': <sign>, 'b': <sign>}
partial: {'b': {<range>: <digit>}} | {'b': {<range>: <ordered>}} | {'b': <ordered>} | {'$and': [{'b': {'$exists': true}}]}
index: {'key': <index-key>`, 'sparse': <bool>`} | {'key': <index-key>, 'only': <partial>}
word: tea | team | run | bern | x | y | x | y
sentence: '<word>` <word+>`` <word+>`' | '(<word+> z z z z z z z` z``, z z z z z z z z z` <word+>)'
sought: <word> | <word> | -<word> | te* | -be* | \'<word> <word>\' | -\'<word> <word>\'
)~";

}  // namespace

Grammar CheckGrammar() {
  Grammar grammar = QueryGrammar();
  grammar.Add(kCheckRules);
  return grammar;
}

}  // namespace lockstep::docs::queries
