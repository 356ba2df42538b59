import os
from pathlib import Path

from jupyter_server.serverapp import ServerApp
from tornado.ioloop import PeriodicCallback

domain = "notes.example.com"  # "localhost" with trunkline dev
room, room_id = os.environ["TRUNKLINE_ROOM"], os.environ["TRUNKLINE_ROOM_ID"]

c.ServerApp.ip = "127.0.0.1"
c.ServerApp.port = int(os.environ["PORT"])
c.ServerApp.port_retries = 0
c.ServerApp.local_hostnames = [f"{room}.{domain}", f"{room_id}.{domain}"]
c.ServerApp.trust_xheaders = True
c.IdentityProvider.token = ""  # the node has checked the login

# Each room has its own files, layout, settings and history.
folder = Path("rooms", room_id).resolve()
folder.mkdir(parents=True, exist_ok=True)
c.ServerApp.root_dir = str(folder)
c.LabApp.workspaces_dir = str(folder / ".workspaces")
c.LabApp.user_settings_dir = str(folder / ".settings")
os.environ["IPYTHONDIR"] = str(folder / ".ipython")

# The server asks nobody for news, updates or extensions.
c.LabApp.news_url = None
c.LabApp.check_for_updates_class = "jupyterlab.NeverCheckForUpdate"
c.LabApp.extension_manager = "readonly"


# A kernel that computes keeps the room in use.
def report_busy():
    kernels = ServerApp.instance().kernel_manager.list_kernels()
    if any(kernel["execution_state"] == "busy" for kernel in kernels):
        Path(os.environ["TRUNKLINE_BUSY_FILE"]).touch()


PeriodicCallback(report_busy, 1000).start()
