#include "job_queue.h"

int main(int argc, char** argv) {
  jobs::JobQueue queue(JOB_QUEUE_VERSION);
  return lockstep::Serve(
      argc, argv, queue,
      {.flags = {{"webhook-url", &queue.webhook_url, "Gets a POST for each completed job"}}});
}
