// Reads the flat XML of S3's responses: elements without attributes, and no CDATA.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_S3_XML_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_S3_XML_H_

#include <string>
#include <string_view>
#include <vector>

namespace lockstep::backups {

// The raw content of each element of that name. The views point into `xml`.
std::vector<std::string_view> XmlElements(std::string_view xml, const std::string& name);
// The text of the first one, or an empty string. References to ASCII characters are decoded.
std::string XmlText(std::string_view xml, const std::string& name);
// The status, and the Code and Message of an error's body, shortened and without `token`. The rest
// of the body may repeat the request.
std::string DescribeAwsError(int status, std::string_view xml, const std::string& token);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_S3_XML_H_
