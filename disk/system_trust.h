// Where the system keeps its CA certificates.
#ifndef LOCKSTEP_DISK_SYSTEM_TRUST_H_
#define LOCKSTEP_DISK_SYSTEM_TRUST_H_

#include <string>

namespace lockstep::disk {

// The PEM file for clients that name no CA: SSL_CERT_FILE if that is set, even if it does not
// exist, or else the distribution's bundle. Without one it is Debian's path, for the reader's error
// to name.
std::string SystemTrustFile();

}  // namespace lockstep::disk

#endif  // LOCKSTEP_DISK_SYSTEM_TRUST_H_
