# The tests append the production settings of the manual.
DEBUG = False
SECRET_KEY = "only for tests"
ROOT_URLCONF = "shop.urls"
USE_I18N = False
MIDDLEWARE = [
    "shop.websocket.middleware",
    "django.middleware.security.SecurityMiddleware",
    "django.middleware.common.CommonMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
]
