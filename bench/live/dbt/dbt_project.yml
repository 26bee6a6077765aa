name: shop
profile: shop

flags:
  send_anonymous_usage_stats: false

models:
  +post-hook: >
    {% if model.config.materialized in ('table', 'incremental') %}
      ALTER TABLE {{ this }} REPLICA IDENTITY FULL
    {% endif %}
