find_package(Boost 1.81 REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(ZLIB REQUIRED)
find_library(NGHTTP2_LIBRARY nghttp2 REQUIRED)

lockstep_library(edge
  SOURCES
    accept_loop.cc connection_limit.cc host_names.cc memory_budget.cc shared_port.cc
    grpc/budgeted_room.cc grpc/grpc_budget.cc grpc/grpc_client.cc grpc/grpc_client_session.cc grpc/grpc_connection.cc grpc/grpc_health.cc
    grpc/grpc_message.cc grpc/grpc_metrics.cc grpc/grpc_server.cc grpc/grpc_server_session.cc grpc/grpc_service.cc
    grpc/grpc_types.cc grpc/gzip.cc grpc/http2.cc grpc/http2_session.cc grpc/read_throttle.cc grpc/response_lanes.cc grpc/stream_places.cc
    http/http_client.cc http/http_message.cc http/http_registry.cc http/http_server.cc http/http_types.cc http/web_socket.cc
    http/retry_policy.cc http/web_socket_session.cc
    tls/digest.cc tls/signature.cc tls/tls_context.cc tls/tls_issuer.cc tls/tls_network.cc tls/tls_revocation.cc tls/tls_stream.cc
    tls/md5.cc tls/tls_bundle.cc tls/tls_verify.cc
    http/http_url.cc http/outside_pool.cc http/outside_route.cc http/proxy.cc http/response_reading.cc
  HEADERS
    accept_loop.h connection_limit.h host_names.h group_protocol.h hex_digit.h memory_budget.h mutants.h shared_count.h shared_port.h
    memory_lease.h user_agent.h
    grpc/budgeted_room.h grpc/grpc_budget.h grpc/grpc_client.h grpc/grpc_client_session.h grpc/grpc_connection.h grpc/grpc_counts.h grpc/grpc_health.h
    grpc/grpc_health_probe.h grpc/quiet_stream.h grpc/read_throttle.h grpc/response_lanes.h grpc/result_forecast.h grpc/slow_start.h
    grpc/grpc_message.h grpc/grpc_method.h grpc/grpc_metrics.h grpc/grpc_server.h grpc/grpc_server_session.h grpc/grpc_service.h
    grpc/grpc_types.h grpc/gzip.h grpc/http2.h grpc/http2_session.h grpc/proto_writer.h grpc/response_overflow.h grpc/stream_places.h
    http/http_client.h http/http_message.h http/http_registry.h http/http_server.h http/http_streams.h http/http_types.h http/web_socket.h
    http/http_url.h http/outside_pool.h http/outside_route.h http/proxy.h http/response_reading.h http/retry_policy.h http/web_socket_session.h
    tls/digest.h tls/signature.h tls/tls_context.h tls/tls_handles.h tls/tls_issuer.h tls/tls_network.h tls/tls_revocation.h
    tls/md5.h tls/tls_bundle.h tls/tls_stream.h tls/tls_verify.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_metrics
  LIBS absl::cleanup absl::cord absl::function_ref absl::status absl::statusor absl::strings absl::span absl::time
    Boost::headers ${NGHTTP2_LIBRARY} OpenSSL::SSL ZLIB::ZLIB)

# By itself, so that whoever counts need not link the protocols.
lockstep_library(metrics
  SOURCES metric_registry.cc metric_text.cc
    tls/tls_expiry.cc
  HEADERS metric_registry.h metric_text.h
    tls/tls_expiry.h
  DEPS lockstep_base lockstep_fiber
  LIBS absl::span)
