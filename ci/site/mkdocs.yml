# For ci/site.sh. pages.py supplies the pages and the navigation.
site_name: Lockstep
docs_dir: ../../docs
use_directory_urls: false
hooks: [pages.py]
extra_css: [ci/site/site.css]
theme:
  name: readthedocs
  highlightjs: false  # it would load from a CDN
plugins:
  - search:
      # Also splits flags, metrics and qualified names into words.
      separator: '[\s\-_.:/]+'
      min_search_length: 2
