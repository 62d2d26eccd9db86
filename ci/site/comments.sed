# Turns a header's plain comments into Doxygen comments.
s@ +// (namespace|LOCKSTEP_|IWYU|NOLINT|lint:).*@@
# Angle brackets in prose are not HTML.
\@^ *// [^ ]@ s@ <([^ ]+)>@ \\<\1\\>@g
# Markdown needs four spaces before an example.
s@^( *)//   @\1//     @
s@^( *)//@\1///@
s@([^ ])  +// @\1  ///< @
# The first comment describes the file.
1 s@^@/// \\file\n@
s@^#ifndef@\n&@
